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

// ChangePassword rewrites the key files, which hold the backup's key, with a new password. If it is interrupted, at
// least one of the two passwords works. No other method may run meanwhile.
//
// In a bucket with S3 object lock, the new files are locked until lockUntil. The old files may still be locked too, and
// cannot be deleted then. In that case, oldPasswordWorks is true.
func (be *Backend) ChangePassword(ctx context.Context, password string,
	lockUntil time.Time) (oldPasswordWorks bool, _ error) {
	// The new files hold only one key, so any other key would be lost.
	if slices.ContainsFunc(be.keys, func(key []byte) bool { return !bytes.Equal(key, be.keys[0]) }) {
		return false, fmt.Errorf("%s has the key files of several backups, so its password cannot be changed", be)
	}

	content, err := be.nextKeyFile(password)
	if err != nil {
		return false, err
	}
	be.ownKeyContent = content
	if err := be.writeKeyFiles(ctx, keyFile, keyCopy); err != nil {
		return false, err
	}

	hasLocks, err := be.HasLocks(ctx)
	if err != nil {
		return false, err
	}
	if hasLocks {
		if err := be.LockKey(ctx, lockUntil); err != nil {
			return false, err
		}
	}

	undeletable, err := be.removeReplacedKeys(ctx)
	return len(undeletable) > 0, err
}

// nextKeyFile returns the content of a key file with the current key and a new password.
//
// The file lists the key files that it replaces, newest first, so that they can be deleted later without knowing their
// passwords. A file's salt serves as its id, because the salt is random and is stored unencrypted.
func (be *Backend) nextKeyFile(password string) ([]byte, error) {
	current := parseKey(be.ownKeyContent)
	replacedSalts := append([][]byte{current.Salt}, current.Replaces...)
	return newKeyFile(be.keys[0], password, replacedSalts[:min(len(replacedSalts), maxKeyHistory)])
}

// parseKey returns nil if the content is not that of a key file.
func parseKey(content []byte) *backuppb.Key {
	k := &backuppb.Key{}
	if proto.Unmarshal(content, k) != nil {
		return nil
	}
	return k
}

// replaces reports whether the key file newer lists older among its predecessors. A key file is identified by its
// random salt. Either argument is nil for a file that could not be parsed.
func replaces(newer, older *backuppb.Key) bool {
	if older.GetSalt() == nil {
		return false
	}
	identifiesOlder := func(salt []byte) bool { return bytes.Equal(salt, older.GetSalt()) }
	if identifiesOlder(newer.GetSalt()) {
		return false // anybody can tamper with the list, and must not be able to make a file replace itself
	}
	return slices.ContainsFunc(newer.GetReplaces(), identifiesOlder)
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
