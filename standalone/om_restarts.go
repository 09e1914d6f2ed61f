package standalone

import (
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/dustin/go-humanize/english"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// omRestarts counts the restarts of om's process since the start of the server. The zero value is ready.
type omRestarts struct {
	mu    sync.Mutex
	count int
	last  time.Time
	cause error // of the last restart
}

func (r *omRestarts) add(cause error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.count++
	r.last = time.Now()
	r.cause = cause
}

// notes returns the restarts for the status. They are no problem, because the store has recovered by itself.
func (r *omRestarts) notes() []*ompb.Note {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.count == 0 {
		return nil
	}
	// The cause ends with ": " and om's last line of output, which may be empty or not valid UTF-8.
	text := fmt.Sprintf("The metadata server was restarted %s, last on %s (%s).", english.Plural(r.count, "time", ""),
		r.last.UTC().Format("2006-01-02 15:04 UTC"), strings.TrimSuffix(fmt.Sprint(r.cause), ": "))
	return []*ompb.Note{{Kind: "om-restarted", Text: strings.ToValidUTF8(text, "?")}}
}

func (r *omRestarts) metrics() prometheus.Gatherer {
	registry := prometheus.NewRegistry()
	opts := prometheus.CounterOpts{Name: "ozone_om_restarts_total", Help: "Restarts of the metadata server's process."}
	registry.MustRegister(prometheus.NewCounterFunc(opts, func() float64 {
		r.mu.Lock()
		defer r.mu.Unlock()
		return float64(r.count)
	}))
	return registry
}
