package membership

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// All oms of a group need the same key of S3 secrets. An om with another key, for example because the
// key file was missing and it made a new one, would work as a follower. As the leader it could
// decrypt neither secrets nor the keys of block tokens. So it refuses to start, or stops as soon as it
// finds out.

// hasOtherSecretKey reports whether a peer's key of S3 secrets is incompatible with the key of this om.
func (m *Member) hasOtherSecretKey(info *ompb.GroupInfo) bool {
	if len(info.GetSecretKey()) == 0 || bytes.Equal(info.SecretKey, m.cfg.SecretKey) {
		return false
	}
	// While the key is being changed, the two may encrypt with different keys, if each can decrypt with the other's.
	return !hasKey(m.cfg.FurtherSecretKeys, info.SecretKey) || !hasKey(info.FurtherSecretKeys, m.cfg.SecretKey)
}

func hasKey(names [][]byte, name []byte) bool {
	return slices.ContainsFunc(names, func(other []byte) bool { return bytes.Equal(other, name) })
}

// ErrOtherSecretKey is the reason why an om does not start beside oms with another key of S3 secrets.
var ErrOtherSecretKey = errors.New("another key of S3 secrets")

func keyMismatch(id string) string {
	return "this metadata server's key of S3 secrets differs from that of " + id +
		": all metadata servers need the same file ozone.om.s3.secret.key.file (secret.key in the metadata directory)"
}

// checkKeys returns ErrOtherSecretKey if a peer that already belongs to the group encrypts S3 secrets with another key
// than this om. There is nothing to check without peers, or without authentication, which needs no key.
func (m *Member) checkKeys() error {
	if m.cfg.SecretKey == nil || m.peers == nil {
		return nil
	}
	for id, a := range m.askPeers(m.ctx) {
		if a.hasState() && m.hasOtherSecretKey(a.info) {
			return fmt.Errorf("%w: %s", ErrOtherSecretKey, keyMismatch(id))
		}
	}
	return nil
}

// compareKeyWithLeader checks that this om and the leader encrypt S3 secrets with the same key. A mismatch is the only
// error. If the leader cannot be asked right now, the result is (false, nil), and the caller tries again later.
func (m *Member) compareKeyWithLeader() (isConfirmed bool, err error) {
	group, err := m.node.Group()
	if err != nil {
		return false, nil
	}
	if group.Leader == "" || group.Leader == m.cfg.ID {
		return false, nil // there is nobody to compare with
	}
	leaderInfo, err := m.askGroup(m.ctx, group.Leader)
	if err != nil {
		return false, nil
	}

	if m.hasOtherSecretKey(leaderInfo) {
		return false, errors.New(keyMismatch(group.Leader))
	}
	return true, nil
}

// CheckSameFirstKey returns an error unless every raft member answers, and has the same first key in secret.key as this
// om. The first key encrypts, and the others only decrypt. So during a key rotation, the operator may remove the old
// keys only after this check has passed.
func (m *Member) CheckSameFirstKey(ctx context.Context) error {
	if m.cfg.SecretKey == nil { // without authentication, there is no key
		return nil
	}
	responses := m.askPeers(ctx)
	for _, r := range m.node.Roles() {
		a, asked := responses[r.ID]
		switch {
		case r.ID == m.cfg.ID:
			continue
		case !asked || a.err != nil:
			return ozerr.New(ozerr.InvalidRequest, "%s does not answer, so its secret.key is unknown: "+
				"keep the old keys, and repeat this command when all metadata servers run", r.ID)
		case !bytes.Equal(a.info.SecretKey, m.cfg.SecretKey):
			return ozerr.New(ozerr.InvalidRequest, "%s and %s have different first keys in secret.key: "+
				"keep the old keys, and restart all metadata servers with the same file", m.cfg.ID, r.ID)
		}
	}
	return nil
}
