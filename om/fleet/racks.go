package fleet

import (
	"fmt"
	"net"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/usertext"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
)

// Racks is Ozone's table of racks: a file with a host name or IP address and a rack on each line, as in
// "10.0.0.7 /rack1". Changes apply within seconds.
type Racks struct {
	path string
	log  zerolog.Logger

	mu      sync.Mutex
	modTime time.Time // modification time of the file that was read
	byHost  map[string]string

	failed error // of the last attempt to read the file
}

// ReadRacks reads the table. With the path "" there is none.
func ReadRacks(path string, log zerolog.Logger) (*Racks, error) {
	r := &Racks{path: path, log: log}
	return r, r.refresh()
}

// Locate sets the rack of a datanode that has none from the rack file, by its host name or else by its IP address.
func (r *Racks) Locate(n *commonpb.Node) {
	if r.path == "" || n.Rack != "" {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	err := r.refresh()
	if err != nil && r.failed == nil { // warn only once, because every heartbeat gets here
		r.log.Warn().Err(err).Msg("the racks stay as they were")
	}
	r.failed = err
	address, _, _ := net.SplitHostPort(n.Address) // "" after an error, which has no rack
	n.Rack = r.byHost[n.Host]
	if n.Rack == "" {
		n.Rack = r.byHost[address]
	}
}

// refresh reads the file if it has changed.
func (r *Racks) refresh() error {
	if r.path == "" {
		return nil
	}
	info, err := os.Stat(r.path)
	if err != nil || info.ModTime().Equal(r.modTime) {
		return err
	}
	text, err := usertext.ReadCommented(r.path, usertext.MaxFile)
	if err != nil {
		return err
	}
	r.modTime = info.ModTime() // even if the text is malformed, because only a change can mend that
	rackByHost, err := parseRacks(string(text))
	if err != nil {
		return fmt.Errorf("%s, %w", r.path, err)
	}
	r.byHost = rackByHost
	return nil
}

func parseRacks(text string) (map[string]string, error) {
	rackByHost := map[string]string{}
	for i, line := range strings.Split(text, "\n") {
		line, _, _ = strings.Cut(line, "#")
		switch words := strings.Fields(usertext.Trim(line)); {
		case len(words) == 2 && strings.HasPrefix(words[1], "/"):
			rackByHost[words[0]] = words[1]
		case len(words) > 0:
			return nil, fmt.Errorf("line %d: %.200q is not a host name or IP address and a rack such as /rack1",
				i+1, line)
		}
	}
	return rackByHost, nil
}
