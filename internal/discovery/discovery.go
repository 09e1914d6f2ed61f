// Package discovery lets the command line find the stores that run on this machine. Each store announces itself
// with a small file that only its user can read. The store locks the file while it runs, so the file of a killed
// process is recognised and removed.
package discovery

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/mini-ozone/mini-ozone/internal/security/keyfile"
	"github.com/mini-ozone/mini-ozone/internal/system/glob"
)

// Store is a running store.
type Store struct {
	OM       string `json:"om"`                 // its address, as host:port
	S3       string `json:"s3,omitempty"`       // the URL of S3
	AdminKey string `json:"adminKey,omitempty"` // path of its admin key; "" in open mode
	Data     string `json:"data"`               // its data folder
	// Cluster has the settings that name the oms, if the store has several machines. OM is then the address at which
	// this machine manages its disks.
	Cluster map[string]string `json:"cluster,omitempty"`
	// EncryptionKeys is the path of the keys of server-side encryption; "" if its settings have them.
	EncryptionKeys string `json:"encryptionKeys,omitempty"`
	// Authorities is the folder with the private certificate authorities that the store trusts.
	Authorities string `json:"authorities,omitempty"`
	// Spares are copies of the admin key on other disks. Find returns one of them if AdminKey is lost or damaged.
	Spares []string `json:"spares,omitempty"`
	// AdminKeyChecksum is the KeyChecksum of the admin key that the store uses.
	AdminKeyChecksum string `json:"adminKeyChecksum,omitempty"`
	// KeyLost is set by Find if every copy of the admin key is known to be missing or damaged.
	KeyLost bool `json:"-"`
}

// KeyChecksum identifies a key without revealing the key.
func KeyChecksum(key []byte) string {
	sum := sha256.Sum256(key)
	return hex.EncodeToString(sum[:8])
}

// Dirs returns the folders for announcements: that of the user, whose home is "" if unknown, and those of the
// Debian package and of container images.
func Dirs(home string) []string {
	dirs := []string{"/var/lib/ozone/.ozone", "/data/.ozone", "/bitnami/minio/data/.ozone"}
	if home == "" {
		return dirs
	}
	return append([]string{filepath.Join(home, ".ozone")}, dirs...)
}

// Announce writes the file of s into the first of dirs that it can write to. It creates the folder itself, but
// not its parents. withdraw removes the file.
func Announce(dirs []string, s Store) (withdraw func() error, err error) {
	text, err := json.Marshal(s)
	if err != nil {
		return nil, err
	}
	var failed []error
	for _, dir := range dirs {
		withdraw, err := announce(dir, text)
		if err == nil {
			return withdraw, nil
		}
		failed = append(failed, err)
	}
	return nil, errors.Join(failed...)
}

// announce writes text to a new file in dir, and keeps the file locked until withdraw is called. The lock shows readers
// that the store still runs.
func announce(dir string, text []byte) (withdraw func() error, err error) {
	if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, err
	}
	f, err := os.CreateTemp(dir, ".running-*")
	if err != nil {
		return nil, err
	}
	name := f.Name() + ".json" // only a complete and locked file has this name
	err = unix.Flock(int(f.Fd()), unix.LOCK_EX)
	if err == nil {
		_, err = f.Write(text)
	}
	if err == nil {
		err = os.Rename(f.Name(), name)
	}
	if err != nil {
		return nil, errors.Join(err, os.Remove(f.Name()), f.Close())
	}
	return func() error { return errors.Join(os.Remove(name), f.Close()) }, nil
}

// Find returns the stores that are announced in dirs and run. It ignores files that it cannot read.
func Find(dirs []string) []Store {
	var found []Store
	for _, dir := range dirs {
		names, _ := glob.In(dir, ".running-*.json") // fails only for an invalid pattern
		for _, name := range names {
			if s, ok := read(name); ok {
				found = append(found, s)
			}
		}
	}
	return found
}

// read parses the file with which a store has announced itself. ok is false if the file is unreadable or untrustworthy,
// or if the store no longer runs. The file of a dead store is removed.
func read(name string) (store Store, ok bool) {
	file, err := os.Open(name)
	if err != nil {
		return Store{}, false
	}
	defer file.Close()

	info, err := file.Stat()
	isPrivate := err == nil && info.Mode() == 0o600
	if !isPrivate || !trusted(info, name) {
		return Store{}, false // another user may have planted the file
	}

	// A running store keeps its file locked, so this attempt should fail with EWOULDBLOCK.
	lockErr := unix.Flock(int(file.Fd()), unix.LOCK_SH|unix.LOCK_NB)
	if lockErr == nil {
		_ = os.Remove(name) // the store has died and left its file behind
		return Store{}, false
	}
	if !errors.Is(lockErr, unix.EWOULDBLOCK) {
		return Store{}, false
	}

	if json.NewDecoder(file).Decode(&store) != nil {
		return Store{}, false
	}
	// The disk with the admin key may have failed since the announcement. Use the checksum to pick an intact copy.
	if store.AdminKey != "" && store.AdminKeyChecksum != "" {
		store.chooseKey()
	}
	return store, true
}

// chooseKey points s.AdminKey at the first file that holds an intact admin key, trying the spare copies after the
// original. It sets s.KeyLost if it is certain that there is no such file.
func (s *Store) chooseKey() {
	allAnswered := true
	for _, path := range append([]string{s.AdminKey}, s.Spares...) {
		holds, answered := holdsKey(path, s.AdminKeyChecksum)
		if holds {
			s.AdminKey = path
			return
		}
		allAnswered = allAnswered && answered
	}
	s.KeyLost = allAnswered // a disk that hangs may still have the key
}

// holdsKey reports whether a file has the key with this checksum. The file's disk may hang, so holdsKey gives up after
// a second, and answered is then false.
func holdsKey(path, checksum string) (holds, answered bool) {
	done := make(chan bool, 1)
	go func() { // ends when the disk answers
		key, err := keyfile.Load(path)
		done <- err == nil && KeyChecksum(key) == checksum
	}()
	select {
	case holds := <-done:
		return holds, true
	case <-time.After(time.Second):
		return false, false
	}
}

// trusted reports whether an announcement belongs to this user, or to the owner of the folder in which its own folder
// is: root uses the store of the service's account in /var/lib/ozone, but not that of whoever may write to /data.
func trusted(file fs.FileInfo, name string) bool {
	owner := func(info fs.FileInfo) int { return int(info.Sys().(*syscall.Stat_t).Uid) }
	home, err := os.Stat(filepath.Dir(filepath.Dir(name)))
	isOfHomeOwner := err == nil && owner(file) == owner(home)
	return owner(file) == os.Geteuid() || isOfHomeOwner
}

// EncryptionKeysFile returns the path of a readable copy of the store's file of encryption keys. It prefers the
// announced path, s.EncryptionKeys, and also returns that path if no copy can be read.
func (s Store) EncryptionKeysFile() string {
	// The store's other disks keep their copy of the file next to their spare copy of the admin key.
	dirs := []string{filepath.Dir(s.EncryptionKeys)}
	for _, spareAdminKeyPath := range s.Spares {
		dirs = append(dirs, filepath.Dir(spareAdminKeyPath))
	}

	fileName := filepath.Base(s.EncryptionKeys)
	for _, dir := range dirs {
		path := filepath.Join(dir, fileName)
		if _, err := os.ReadFile(path); err == nil {
			return path
		}
	}
	return s.EncryptionKeys
}
