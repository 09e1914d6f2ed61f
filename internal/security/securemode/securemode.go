// Package securemode keeps a forgotten setting from opening a store. A secure start leaves a marker file in the
// directory of om, and in those of a separate datanode. A server with that file starts in open mode only if its
// settings say so, and that start removes the file.
package securemode

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/system/atomicfile"
	"github.com/mini-ozone/mini-ozone/internal/system/presence"
)

// Marker is the name of the marker file. The file is empty, so that it also fits on a full disk.
const Marker = "has-run-in-secure-mode"

const setting = "ozone.security.enabled"

// ErrWasSecure refuses a start that would open a secured store.
var ErrWasSecure = errors.New("this store has run in secure mode, so nothing was changed: start it with " + setting +
	"=true and its root credentials, or open it to everybody with " + setting + "=false")

// Mode is the mode in which a store starts.
type Mode struct {
	Secure     bool
	IsExplicit bool // the user has given the setting
}

// FromConf returns the mode that the settings ask for.
func FromConf(c *conf.Config) Mode {
	return Mode{Secure: c.Bool(setting), IsExplicit: c.IsSet(setting)}
}

// IsMarked reports whether a server's directory has the marker.
func IsMarked(dir string) (bool, error) { return presence.Exists(filepath.Join(dir, Marker)) }

// Check returns ErrWasSecure if the server with the directory dir has run in secure mode, and would now be open
// without having been told to. It changes nothing.
func (m Mode) Check(dir string) error {
	if m.Secure || m.IsExplicit {
		return nil
	}
	wasSecure, err := IsMarked(dir)
	if err != nil || !wasSecure {
		return err
	}
	return ozerr.Wrap(ozerr.InvalidRequest, ErrWasSecure, "%s", dir)
}

// Record durably creates the marker in dir for secure mode, and removes it if the user has chosen open mode.
func (m Mode) Record(dir string) error {
	exists, err := IsMarked(dir)
	if err != nil {
		return err
	}
	path := filepath.Join(dir, Marker)
	switch {
	case m.Secure && !exists:
		if err := atomicfile.MkdirAll(dir, 0o750); err != nil { // a recovered disk may have lost the directory
			return err
		}
		_, err := atomicfile.CreateFile(path, nil)
		return err
	case !m.Secure && m.IsExplicit && exists:
		return errors.Join(os.Remove(path), atomicfile.Sync(dir))
	}
	return nil
}
