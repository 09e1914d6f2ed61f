package backend

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/proto/backuppb"
)

// maxKeyHistory is how many earlier key files a key file names, and how many versions are searched for them.
const maxKeyHistory = 64

// ChangePassword encrypts the key of the backup with another password, and locks it until a time if the repository has
// locks. It reports whether locked versions of the key files remain that the old password opens. If it is interrupted,
// at least one of the two passwords works. No other method may run meanwhile.
func (be *Backend) ChangePassword(ctx context.Context, password string,
	lockUntil time.Time) (oldRemains bool, _ error) {
	if slices.ContainsFunc(be.keys, func(key []byte) bool { return !bytes.Equal(key, be.keys[0]) }) {
		return false, fmt.Errorf("%s has the key files of several backups, so its password cannot be changed", be)
	}
	// The new key file names its predecessors by their salts, so that they can be found without their passwords.
	old := parseKey(be.ownKeyContent)
	earlier := append([][]byte{old.Salt}, old.Replaces...)
	content, err := newKeyFile(be.keys[0], password, earlier[:min(len(earlier), maxKeyHistory)])
	if err != nil {
		return false, err
	}
	be.ownKeyContent = content
	if err := be.writeKeyFiles(ctx, keyFile, keyCopy); err != nil {
		return false, err
	}
	locks, err := be.HasLocks(ctx)
	if err != nil {
		return false, err
	}
	if locks {
		if err := be.LockKey(ctx, lockUntil); err != nil {
			return false, err
		}
	}
	locked, err := be.removeReplacedKeys(ctx)
	return len(locked) > 0, err
}

// parseKey returns nil if the content is not that of a key file.
func parseKey(content []byte) *backuppb.Key {
	k := &backuppb.Key{}
	if proto.Unmarshal(content, k) != nil {
		return nil
	}
	return k
}

// replaces reports whether one key file names another as its predecessor. Anybody can add names, so none replaces
// itself.
func replaces(newer, older *backuppb.Key) bool {
	isOlder := func(salt []byte) bool { return bytes.Equal(salt, older.GetSalt()) }
	if older.GetSalt() == nil || isOlder(newer.GetSalt()) {
		return false
	}
	return slices.ContainsFunc(newer.GetReplaces(), isOlder)
}

// removeReplacedKeys deletes the old S3 versions of the key files that earlier passwords would still open. It returns
// the versions that it could not delete because they are under object lock.
func (be *Backend) removeReplacedKeys(ctx context.Context) (locked []version, _ error) {
	current := parseKey(be.ownKeyContent)
	if len(current.Replaces) == 0 { // the password has never been changed
		return nil, nil
	}
	contents, err := be.readKeyFiles(ctx, maxKeyHistory)
	if err != nil && !isRefusal(err) { // somebody else may have added a version that we are not allowed to read
		return nil, be.explain("read", keyFile, err)
	}

	for v, content := range contents {
		if !replaces(current, parseKey(content)) {
			continue
		}
		if err := be.files.removeVersion(ctx, v); errors.Is(err, errLocked) {
			locked = append(locked, v)
		} else if err != nil {
			return nil, be.explain("delete", v.name, err)
		}
	}
	return locked, nil
}

// checkPasswordUnchanged fails if another process has changed the password since we opened the repository. Such a
// change leaves a key file that names ours as its predecessor.
func (be *Backend) checkPasswordUnchanged(ctx context.Context) error {
	// One readable file is enough to prove a change, so a read error matters only if we find no such file.
	contents, readErr := be.readKeyFiles(ctx, maxKeyHistory)
	for _, content := range contents {
		if replaces(parseKey(content), parseKey(be.ownKeyContent)) {
			return fmt.Errorf("the password of %s has been changed: restart with the new OZONE_BACKUP_PASSWORD", be)
		}
	}
	return be.explain("read", keyFile, readErr) // nil if readErr is nil
}
