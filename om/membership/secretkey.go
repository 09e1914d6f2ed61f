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

// checkKeys compares keys with the running peers before the state is opened.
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

// compareKeys returns an error if the leader has another key of S3 secrets. If no other om leads or the leader does not
// answer, done is false without an error, and the caller tries again later.
func (m *Member) compareKeys() (done bool, err error) {
	g, err := m.node.Group()
	anotherLeads := g.Leader != "" && g.Leader != m.cfg.ID
	if err != nil || !anotherLeads {
		return false, nil
	}
	info, err := m.askGroup(m.ctx, g.Leader)
	if err == nil && m.hasOtherSecretKey(info) {
		return false, errors.New(keyMismatch(g.Leader))
	}
	return err == nil, nil
}

// CheckSameFirstKey returns an error unless every raft member answers, and encrypts with the same key as this om. Only
// then may the operator remove the other keys after a reseal.
func (m *Member) CheckSameFirstKey(ctx context.Context) error {
	if m.cfg.SecretKey == nil {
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
