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
	"github.com/mini-ozone/mini-ozone/internal/usertext"
	"github.com/mini-ozone/mini-ozone/proto/backuppb"
)

const (
	// Nothing can be read without the key file, so there are two equal ones.
	keyFile, keyCopy = "key", "key.copy"
	// keyFilesPrefix selects both files in a listing.
	keyFilesPrefix = keyFile

	keySize     = 32 // bytes, for AES-256
	maxKeyFile  = 4 << 10
	minPassword = 8

	// likelyKeyVersions is how many versions of a key file are tried before all others. Anyone with the key of the
	// bucket can add versions, and each costs a request and a tenth of a second to try.
	likelyKeyVersions = 8
	// keySearchGrowth is the factor by which that number grows after each search in vain.
	keySearchGrowth = 8
)

func (v version) isKeyFile() bool { return v.name == keyFile || v.name == keyCopy }

// passwordCipher returns the cipher that seals the key of the backup.
func passwordCipher(password string, salt []byte) cipher.AEAD {
	return newCipher(passwordkey.Derive(password, salt, 3))
}

// readKeyFiles downloads the key file and its copy, up to maxVersions S3 versions of each. It begins with the oldest
// versions, because anybody with access to the bucket can pile further ones on top of ours.
//
// It continues after an error. A version that cannot be read still gets an entry in contents, so that callers can tell
// how many versions there are.
func (be *Backend) readKeyFiles(ctx context.Context, maxVersions int) (contents map[version][]byte, lastErr error) {
	newestFirst, lastErr := be.storedVersions(ctx, keyFilesPrefix)
	contents = map[version][]byte{}
	versionCount := map[string]int{}
	for _, v := range slices.Backward(newestFirst) {
		versionCount[v.name]++
		if !v.isKeyFile() || versionCount[v.name] > maxVersions {
			continue
		}
		content, err := be.files.get(ctx, v.name, v.id, 0, maxKeyFile)
		contents[v] = content
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // a bucket reports an empty file as missing
			lastErr = err
		}
	}
	return contents, lastErr
}

// unlockKeys decrypts the repository's key files with the password, and stores the keys in be.keys. It returns
// fs.ErrNotExist if there are no key files.
//
// Anybody with access to the bucket can bury a key file under bogus S3 versions, and each version is slow to try. So
// unlockKeys begins with a few versions, and widens the search only if the password opens none of them.
func (be *Backend) unlockKeys(ctx context.Context, password string) error {
	for maxVersions := likelyKeyVersions; ; maxVersions *= keySearchGrowth {
		contents, readErr := be.readKeyFiles(ctx, maxVersions) // readErr matters only if no file yields a key
		if len(contents) == 0 {
			return cmp.Or(readErr, fs.ErrNotExist)
		}

		sorted := slices.SortedFunc(maps.Values(contents), bytes.Compare)
		distinct := slices.CompactFunc(sorted, bytes.Equal)
		for _, content := range distinct {
			be.tryKeyFile(content, password)
		}
		if be.keys == nil { // some backups were sealed with the byte order mark of the password's file
			for _, content := range distinct {
				be.tryKeyFile(content, usertext.Mark+password)
			}
		}
		if be.keys != nil {
			return nil
		}
		if hasAllVersions(contents, maxVersions) {
			return cmp.Or(readErr, whyNoKeyOpens(distinct))
		}
	}
}

// hasAllVersions reports whether readKeyFiles has certainly returned every version. Its limit applies to each file
// separately, so if even the total is below the limit, no file has reached it.
func hasAllVersions(contents map[version][]byte, maxVersions int) bool {
	return len(contents) < maxVersions
}

// whyNoKeyOpens returns the error for key files of which the password has opened none.
func whyNoKeyOpens(keyFiles [][]byte) error {
	if anyHasFormat(keyFiles, dataformat.Older) && !anyHasFormat(keyFiles, dataformat.Version) {
		return dataformat.ErrOlder
	}
	return fmt.Errorf(`the password is wrong, or %s and %s are both damaged. If the password was set with a space at `+
		`either end, in quotes, in UTF-16 or as ${...}, set it anew with "ozone backup password --old-file"`,
		keyFile, keyCopy)
}

// tryKeyFile decrypts a key file with the password. If that works, it adds the key to be.keys, and makes it the key for
// writing.
//
// A repository can have several keys: two writers may have begun the backup at the same time, or somebody may have
// added the key file of another backup with the same password. Readers try all keys, so any of them will do for
// writing, and the last one simply wins.
func (be *Backend) tryKeyFile(content []byte, password string) {
	file := parseKey(content)
	if file == nil || file.Format != dataformat.Version {
		return
	}
	const segmentNumber = 0 // files are encrypted in segments, and the key is treated as a file with just one
	key, ok := unseal(passwordCipher(password, file.Salt), file.Sealed, segmentNumber, keySize)
	if !ok {
		return
	}

	be.keys = append([][]byte{key}, be.keys...) // be.keys[0] is the key for writing
	be.ownKeyContent = content                  // must always be the file with that key
}

// anyHasFormat reports whether one of the key files is in the given version of the data format.
func anyHasFormat(keyFiles [][]byte, format uint32) bool {
	return slices.ContainsFunc(keyFiles, func(content []byte) bool {
		file := parseKey(content)
		return file != nil && file.Format == format
	})
}

// newKeyFile returns the content of a key file, which holds the backup's key, encrypted with the password.
//
// Each key file has a random salt, which also identifies the file. After a change of the password, replacedSalts names
// the earlier key files that the new one makes obsolete.
func newKeyFile(key []byte, password string, replacedSalts [][]byte) ([]byte, error) {
	if len(password) < minPassword {
		return nil, fmt.Errorf("the password needs at least %d characters", minPassword)
	}
	file := &backuppb.Key{Format: dataformat.Version, Salt: []byte(rand.Text()), Replaces: replacedSalts}
	file.Sealed = seal(passwordCipher(password, file.Salt), slices.Clone(key)) // seal overwrites its input
	return proto.Marshal(file)
}

// createKey begins a new backup. It generates a random key and, provided that the repository is empty, stores the key
// there under the password.
func (be *Backend) createKey(ctx context.Context, password string) (err error) {
	key := make([]byte, keySize)
	_, _ = rand.Read(key) // never fails, see crypto/rand
	if be.ownKeyContent, err = newKeyFile(key, password, nil); err != nil {
		return err
	}

	// Existing files may be a backup that has lost its key file. A new key would not decrypt them.
	existing, err := be.storedVersions(ctx, "")
	if err != nil {
		return err
	}
	if len(existing) > 0 {
		return errors.New(`it has no file "key", but is not empty: put that file back, ` +
			"or choose an empty backup repository")
	}

	be.keys = [][]byte{key}
	return be.writeKeyFiles(ctx, keyFile, keyCopy)
}

// writeKeyFiles stores the content of our key file under each of the names.
func (be *Backend) writeKeyFiles(ctx context.Context, names ...string) error {
	for _, name := range names {
		lockUntil, err := be.initialKeyLock(ctx)
		if err != nil {
			return err
		}
		if _, err := be.files.put(ctx, name, be.ownKeyContent, lockUntil); err != nil {
			return be.explain("write", name, err)
		}
	}
	return nil
}

// initialKeyLock returns until when a new key file is to be locked, or the zero time if the repository has no S3 object
// lock. We do not rely on the bucket's default lock, because its mode may allow the lock to be lifted.
func (be *Backend) initialKeyLock(ctx context.Context) (time.Time, error) {
	hasLocks, err := be.HasLocks(ctx)
	if err != nil || !hasLocks {
		return time.Time{}, err
	}
	// This only has to bridge the time until the next full backup, which extends the lock with LockKey.
	const week = 7 * 24 * time.Hour
	return time.Now().Add(week), nil
}

// badKeyFiles checks the key file and its copy, and returns the names of those that are missing or differ from the
// content with which we opened the repository.
//
// In a bucket, somebody else may have overwritten a file. The file is still good if any of its S3 versions matches.
func (be *Backend) badKeyFiles(ctx context.Context) (bad []string, bothMissing bool, err error) {
	bad = []string{keyFile, keyCopy}
	// Read a few versions first, and widen the search only if necessary.
	for maxVersions := likelyKeyVersions; ; maxVersions *= keySearchGrowth {
		contents, readErr := be.readKeyFiles(ctx, maxVersions)
		for v, content := range contents {
			if bytes.Equal(content, be.ownKeyContent) {
				bad = slices.DeleteFunc(bad, func(name string) bool { return name == v.name })
			}
		}

		if len(bad) == 0 { // it does not matter whether other versions were unreadable
			return nil, false, nil
		}
		if hasAllVersions(contents, maxVersions) {
			bothMissing = len(contents) == 0 // even an unreadable version would have an entry
			// Report the read error, if any: the version that we could not read may be the matching one.
			return bad, bothMissing, be.explain("read", keyFile, readErr)
		}
	}
}

// VerifyKeyFiles returns an error with advice if one of the two key files is missing or damaged.
func (be *Backend) VerifyKeyFiles(ctx context.Context) error {
	bad, _, err := be.badKeyFiles(ctx)
	if err != nil || len(bad) == 0 {
		return err
	}
	return fmt.Errorf(`%s/%s is %w. The restore points are intact, but depend on the other key file. The store's `+
		`daily check and "ozone backup run" write the file again; or copy it yourself: %q and %q are equal`,
		be, bad[0], ErrDamaged, keyFile, keyCopy)
}

// checkSameRepository returns nil if the repository is still the one that was opened. Callers use it to tell a missing
// file from a disk that is not mounted (ErrNotThere) or has been swapped (ErrSwapped). The repository is recognized by
// its two identical key files.
func (be *Backend) checkSameRepository(ctx context.Context) error {
	badKeyFiles, bothMissing, err := be.badKeyFiles(ctx)
	if err != nil {
		return err
	}
	if bothMissing {
		return be.notThere()
	}

	if neitherIsOurs := len(badKeyFiles) == 2; neitherIsOurs {
		// The check has failed either way. A changed password also rewrites both key files, and gets its own error.
		// Otherwise this is another backup.
		if err := be.checkPasswordUnchanged(ctx); err != nil {
			return err
		}
		return fmt.Errorf("%s %w", be, ErrSwapped)
	}

	// An older copy of the repository has our key too, so also look for the files that we wrote last.
	return be.Probe(ctx)
}

// CheckIdentityAndMendKey fails if the repository is no longer the one that was opened. Otherwise it rewrites the key
// files that are missing or damaged, and returns their names.
//
// The two identical key files hold the backup's encryption key, sealed with the password. They also identify the
// repository, so a repair must first tell damaged files from those of another backup. knownFile helps with that: it
// names any encrypted file that our backup should have.
func (be *Backend) CheckIdentityAndMendKey(ctx context.Context, knownFile string) (mended []string, err error) {
	bad, _, err := be.badKeyFiles(ctx)
	if err != nil {
		return nil, err
	}

	if bothBad := len(bad) == 2; bothBad {
		// This may be another backup, whose key we must not overwrite. It is ours if our key decrypts knownFile.
		const unknownSize = 0 // ReadAll falls back on the size in a listing
		_, err = be.ReadAll(ctx, knownFile, unknownSize)
	} else {
		// The key is ours, but this may be an older copy of the backup. Look for the files that we wrote last.
		err = be.Probe(ctx)
	}
	if err != nil {
		return nil, err
	}
	if len(bad) == 0 {
		return nil, nil
	}

	// Key files with a new password differ from ours too, and must not be mistaken for damaged ones.
	if err := be.checkPasswordUnchanged(ctx); err != nil {
		return nil, err
	}
	return bad, be.writeKeyFiles(ctx, bad...)
}

// LockKey extends the S3 object locks of the key files to until. Versions that belong to earlier passwords are left to
// expire instead, and are deleted once they have.
func (be *Backend) LockKey(ctx context.Context, until time.Time) error {
	obsolete, err := be.removeReplacedKeys(ctx) // returns the versions that cannot be deleted yet
	if err != nil {
		return err
	}

	// Lock as many versions as possible, even if the listing breaks off or one of the requests fails.
	versions, listErr := be.storedVersions(ctx, keyFilesPrefix)
	// To keep extensions rare, accept a lock that covers three quarters of the period, such as 45 of 60 days.
	longEnough := until.Add(-time.Until(until) / 4)
	var firstLockErr error
	for _, v := range versions {
		inUse := v.isKeyFile() && !slices.Contains(obsolete, v)
		if inUse && !be.isLockedAt(ctx, v, longEnough) {
			err := be.files.lock(ctx, v, until)
			firstLockErr = cmp.Or(firstLockErr, err)
		}
	}
	return be.explain("lock", keyFile, cmp.Or(listErr, firstLockErr))
}

// EnsureKeyVersions returns the S3 version ids of the repository's key files, oldest first, and makes sure that there
// is at least one. The repository must be a bucket with object lock.
//
// Copied files get new version ids, so the caller can tell from the result whether the backup has moved to another
// bucket.
func (be *Backend) EnsureKeyVersions(ctx context.Context) ([]string, error) {
	ids, err := be.listOrCreateKeyVersionIDs(ctx)
	return ids, be.explain("list", keyFile, err)
}

// listOrCreateKeyVersionIDs returns the S3 version ids of the key file and of its spare copy. Files from before the
// bucket had versioning have no ids. In that case, it uploads the spare copy again, which gives the copy an id.
func (be *Backend) listOrCreateKeyVersionIDs(ctx context.Context) ([]string, error) {
	ids, err := be.keyVersionIDs(ctx)
	if err != nil || len(ids) > 0 {
		return ids, err
	}
	if err := be.writeKeyFiles(ctx, keyCopy); err != nil {
		return nil, err
	}
	return be.keyVersionIDs(ctx)
}

// keyVersionIDs returns the S3 version ids of the key files, oldest first.
func (be *Backend) keyVersionIDs(ctx context.Context) (ids []string, _ error) {
	newestFirst, err := be.storedVersions(ctx, keyFilesPrefix)
	for _, v := range slices.Backward(newestFirst) {
		if v.id != "" && v.id != "null" { // a file that was written without versioning has no real id
			ids = append(ids, v.id)
		}
	}
	return ids, err
}
