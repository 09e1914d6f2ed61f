package backend

import (
	"bytes"
	"cmp"
	"context"
	"crypto/cipher"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/dataformat"
	"github.com/mini-ozone/mini-ozone/internal/security/passwordkey"
	"github.com/mini-ozone/mini-ozone/proto/backuppb"
)

const (
	// Nothing can be read without the key file, so there are two equal ones.
	keyFile, keyCopy = "key", "key.copy"

	keySize     = 32 // bytes, for AES-256
	maxKeyFile  = 4 << 10
	minPassword = 8

	// likelyKeys is how many versions of a key file are tried before all others. Anyone with the key of the bucket can
	// add versions, and each costs a request and a tenth of a second to try.
	likelyKeys = 8
)

func (v version) isKeyFile() bool { return v.name == keyFile || v.name == keyCopy }

// passwordCipher returns the cipher that seals the key of the backup.
func passwordCipher(password string, salt []byte) cipher.AEAD {
	return newCipher(passwordkey.Derive(password, salt, 3))
}

// keyFiles returns the contents of the oldest versions of both key files, at most this many of each, and an error if
// any could not be read.
func (be *Backend) keyFiles(ctx context.Context, most int) (contents map[version][]byte, failure error) {
	versions, failure := be.storedVersions(ctx, keyFile)
	contents = map[version][]byte{}
	seen := map[string]int{}
	for _, v := range slices.Backward(versions) {
		seen[v.name]++
		if v.isKeyFile() && seen[v.name] <= most {
			content, err := be.files.get(ctx, v.name, v.id, 0, maxKeyFile)
			contents[v] = content
			if err != nil && !errors.Is(err, fs.ErrNotExist) { // a bucket also reports an empty file as missing
				failure = err
			}
		}
	}
	return contents, failure
}

// readKeys finds the keys that the password opens. There are several if somebody has added the key file of another
// backup with the same password, or if two writers have begun the backup at the same time.
// It stores the keys in be.keys. most is how many versions of each key file it tries at first.
func (be *Backend) readKeys(ctx context.Context, password string, most int) error {
	contents, err := be.keyFiles(ctx, most) // an unreadable file matters only if no other one yields a key
	if len(contents) == 0 {
		return cmp.Or(err, fs.ErrNotExist)
	}
	// Trying a password is slow, so equal files are tried only once.
	sorted := slices.SortedFunc(maps.Values(contents), bytes.Compare)
	var older, current bool // the formats of the files
	for _, content := range slices.CompactFunc(sorted, bytes.Equal) {
		var k backuppb.Key
		if proto.Unmarshal(content, &k) != nil {
			continue
		}
		if k.Format != dataformat.Version {
			older = older || k.Format == dataformat.Older
			continue
		}
		current = true
		if key, ok := unseal(passwordCipher(password, k.Salt), k.Sealed, 0, keySize); ok {
			be.keys = append([][]byte{key}, be.keys...)
			be.keyFile = content
		}
	}
	switch {
	case be.keys != nil:
		return nil
	case len(contents) >= most: // there may be further versions, so widen the search
		return be.readKeys(ctx, password, 8*most)
	case older && !current:
		return cmp.Or(err, dataformat.ErrOlder)
	}
	return cmp.Or(err, fmt.Errorf("the password is wrong, or %s and %s are both damaged", keyFile, keyCopy))
}

// newKeyFile returns the content of a key file. For replaces, see backuppb.Key.
func newKeyFile(key []byte, password string, replaces [][]byte) ([]byte, error) {
	if len(password) < minPassword {
		return nil, fmt.Errorf("the password needs at least %d characters", minPassword)
	}
	k := &backuppb.Key{Format: dataformat.Version, Salt: []byte(rand.Text()), Replaces: replaces}
	k.Sealed = seal(passwordCipher(password, k.Salt), slices.Clone(key))
	return proto.Marshal(k)
}

// createKey begins a new backup in an empty repository: it writes the key files with a random key.
func (be *Backend) createKey(ctx context.Context, password string) (err error) {
	key := make([]byte, keySize)
	_, _ = rand.Read(key) // never fails, see crypto/rand
	if be.keyFile, err = newKeyFile(key, password, nil); err != nil {
		return err
	}
	switch files, err := be.storedVersions(ctx, ""); {
	case err != nil:
		return err
	case len(files) > 0:
		return errors.New(`it has no file "key", but is not empty: put that file back, ` +
			"or choose an empty backup repository")
	}
	be.keys = [][]byte{key}
	return be.writeKey(ctx, keyFile, keyCopy)
}

// writeKey stores the content of our key file under each of the names.
func (be *Backend) writeKey(ctx context.Context, names ...string) error {
	for _, name := range names {
		locks, err := be.HasLocks(ctx)
		if err != nil {
			return err
		}
		var until time.Time
		if locks {
			// The file gets its own lock, because the bucket's default lock may have a mode that can be lifted.
			// The next base extends the file's lock.
			until = time.Now().Add(7 * 24 * time.Hour)
		}
		if _, err := be.files.put(ctx, name, be.keyFile, until); err != nil {
			return be.explain("write", name, err)
		}
	}
	return nil
}

// badKeys returns the names of the key files that do not have the key in use, and whether both are missing.
func (be *Backend) badKeys(ctx context.Context) (bad []string, empty bool, err error) {
	bad = []string{keyFile, keyCopy}
	// Widen the search until both files are found, or all their versions have been read.
	for most := likelyKeys; ; most *= 8 {
		contents, readErr := be.keyFiles(ctx, most) // readErr matters only if a file has no good version
		for v, content := range contents {
			if bytes.Equal(content, be.keyFile) {
				bad = slices.DeleteFunc(bad, func(name string) bool { return name == v.name })
			}
		}
		if len(bad) == 0 {
			return nil, false, nil
		}
		if len(contents) < most { // the limit has left out no version
			return bad, len(contents) == 0, be.explain("read", keyFile, readErr)
		}
	}
}

// VerifyKeyFiles returns an error with advice if one of the two key files is missing or damaged.
func (be *Backend) VerifyKeyFiles(ctx context.Context) error {
	bad, _, err := be.badKeys(ctx)
	if err != nil || len(bad) == 0 {
		return err
	}
	return fmt.Errorf(`%s/%s is %w. The restore points are intact, but depend on the other key file. The store's `+
		`daily check and "ozone backup run" write the file again; or copy it yourself: %q and %q are equal`,
		be, bad[0], ErrDamaged, keyFile, keyCopy)
}

// checkThere returns nil if the repository is still the one that was opened. Callers use it to tell a missing file from
// a disk that is not mounted (ErrNotThere) or has been swapped (ErrSwapped).
func (be *Backend) checkThere(ctx context.Context) error {
	switch bad, empty, err := be.badKeys(ctx); {
	case err != nil:
		return err
	case len(bad) < 2: // one of the two key files is ours
		return be.Probe(ctx)
	case empty:
		return be.notThere()
	}
	// There are other key files: those of a new password, or of another backup.
	if err := be.checkPassword(ctx); err != nil {
		return err
	}
	return fmt.Errorf("%s %w", be, ErrSwapped)
}

// MendKey writes the key files again if they are damaged, and returns their names. If both are, the file with the name
// witness must show that this is still the same backup.
func (be *Backend) MendKey(ctx context.Context, witness string) (mended []string, err error) {
	bad, _, err := be.badKeys(ctx)
	if err != nil {
		return nil, err
	}
	// Our key must not be written into another backup. If the witness decrypts with that key, the backup is ours.
	if len(bad) == 2 {
		_, err = be.ReadAll(ctx, witness, 0) // with a wrong size, ReadAll takes the size from a listing
	} else {
		err = be.Probe(ctx)
	}
	if err != nil {
		return nil, err
	}
	// Key files also differ from ours after a change of the password, and must not be overwritten then.
	if len(bad) > 0 {
		if err := be.checkPassword(ctx); err != nil {
			return nil, err
		}
	}
	return bad, be.writeKey(ctx, bad...)
}

// LockKey extends the locks of the key files until a time. To keep extensions rare, it skips a file whose lock
// already covers three quarters of the time from now until then. Key files with earlier passwords get no extension,
// and are deleted once their locks have ended. It tries each listed file even after an error, and returns the first.
func (be *Backend) LockKey(ctx context.Context, until time.Time) error {
	replaced, err := be.removeReplacedKeys(ctx)
	if err != nil {
		return err
	}
	versions, err := be.storedVersions(ctx, keyFile)
	enough := until.Add(-time.Until(until) / 4)
	for _, v := range versions {
		inUse := v.isKeyFile() && !slices.Contains(replaced, v)
		if inUse && !be.isLockedAt(ctx, v, enough) {
			err = cmp.Or(err, be.files.lock(ctx, v, until))
		}
	}
	return be.explain("lock", keyFile, err)
}

// KeyVersions returns the ids of the versions of the key files in a bucket with object lock, the oldest first. A copy
// of the backup has other ones. Files from before the bucket had versions have no id, so then it adds a version.
func (be *Backend) KeyVersions(ctx context.Context) (ids []string, err error) {
	ids, err = be.keyVersionIDs(ctx)
	if ids == nil && err == nil {
		if err = be.writeKey(ctx, keyCopy); err == nil {
			ids, err = be.keyVersionIDs(ctx)
		}
	}
	return ids, be.explain("list", keyFile, err)
}

// keyVersionIDs returns the ids of those versions of the key files that have one, the oldest first.
func (be *Backend) keyVersionIDs(ctx context.Context) (ids []string, _ error) {
	versions, err := be.storedVersions(ctx, keyFile)
	for _, v := range slices.Backward(versions) {
		if v.id != "" && v.id != "null" {
			ids = append(ids, v.id)
		}
	}
	return ids, err
}
