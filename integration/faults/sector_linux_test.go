package faults

import (
	"errors"
	"os"
	"strings"

	"github.com/mini-ozone/mini-ozone/integration/faults/intercept"
)

const sectorSize = 4096

// badSector is a sector that answers EIO. The zero value is none.
type badSector struct {
	path  string
	start int64
}

// fails reports whether a call reads the sector. As on a real disk, a write makes the sector readable again.
func (s *badSector) fails(call intercept.Call) bool {
	if call.Kind == "rename" && call.From == s.path {
		s.path = call.Path
		return false
	}
	if call.Path != s.path {
		return false
	}
	touches := call.Offset < s.start+sectorSize && s.start < call.Offset+call.Length
	if call.Kind == "rename" || call.Kind == "remove" || (call.Kind == "write" && touches) {
		*s = badSector{}
	}
	return call.Kind == "read" && touches
}

// damage lets the fault strike at one of damageOffsets in a file. The caller holds in.mu.
func (in *injector) damage(path string) (struck bool, err error) {
	content := damageable(path)
	if len(content) == 0 {
		return false, nil
	}
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if os.IsNotExist(err) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	defer f.Close()
	at := (len(content) - 1) * (in.fault.n - 1) / (damageOffsets - 1)
	start := at / sectorSize * sectorSize
	switch in.fault.call {
	case flip:
		_, err = f.WriteAt([]byte{content[at] ^ 1<<(in.fault.n%8)}, int64(at))
	case zeroed:
		_, err = f.WriteAt(make([]byte, min(sectorSize, len(content)-start)), int64(start))
	case unreadable:
		in.sector = badSector{path, int64(start)}
	}
	return err == nil, err
}

// checkCost judges a store whose only copy of something is damaged. Damage to a datanode may cost only the objects in
// one sector. If other damage stops the start, the server must say what to restore.
func (t *trial) checkCost() {
	file := t.injector.fault.file
	if !strings.HasPrefix(file, "datanode-N/") {
		said := t.cluster.OM.Tail(4 << 10)
		if _, ended := t.cluster.OM.Ended(); ended && !strings.Contains(said, "ozone admin om restore") &&
			!(strings.HasSuffix(file, ".key") && strings.Contains(said, file)) {
			t.must(errors.New("the server has ended without advice"))
		}
		return
	}
	t.await("the store does not start", t.client.list)
	allowed := 0
	if strings.HasSuffix(file, ".log") {
		allowed = 3 // a tiny object and both its neighbours
	}
	t.await("the damage costs too much", func() error {
		var lost []error
		for _, read := range t.client.reads() {
			if err := read(); errors.Is(err, errRefused) {
				lost = append(lost, err)
			} else {
				t.must(err)
			}
		}
		if len(lost) > allowed {
			return errors.Join(lost...)
		}
		return nil
	})
}
