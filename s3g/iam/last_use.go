package iam

import (
	"context"
	"maps"
	"sync"
	"time"
)

// The last use of an access key is in the document of its user. Each change of a document costs all gateways
// something, so a gateway collects uses in memory, and stores one only if the stored one is older than usePrecision.

const (
	usePrecision = 15 * time.Minute
	usesPerSave  = 100 // om accepts that many documents in one change
)

// uses holds the last uses that are not stored yet, by access key.
type uses struct {
	mu   sync.Mutex
	last map[string]time.Time
}

// signer returns the user who signs with an access key, nil if there is none with a document.
func (s *State) signer(accessKey string) *Identity {
	if u := s.keys[accessKey]; u != nil {
		return u
	}
	return s.Identity(User, accessKey)
}

// Used records that a request had a valid signature of a permanent access key. SaveUses stores the time later.
func (s *Service) Used(accessKey string, at time.Time) {
	// Each change of a document costs all gateways something, so a recent use is not replaced.
	if u := s.dir.state.Load().signer(accessKey); u == nil || at.Sub(u.LastUsed[accessKey]) < usePrecision {
		return
	}
	s.uses.mu.Lock()
	defer s.uses.mu.Unlock()
	if s.uses.last == nil {
		s.uses.last = map[string]time.Time{}
	}
	s.uses.last[accessKey] = at.UTC().Truncate(time.Second)
}

func (u *uses) pending() map[string]time.Time {
	u.mu.Lock()
	defer u.mu.Unlock()
	return maps.Clone(u.last)
}

// SaveUses stores what Used has recorded. After an error, the next call tries again.
func (s *Service) SaveUses(ctx context.Context) error {
	for pending := s.uses.pending(); len(pending) > 0; {
		// om limits the documents in one change, so the uses are stored in batches.
		batch := map[string]time.Time{}
		for key, at := range pending {
			if len(batch) < usesPerSave {
				batch[key] = at
				delete(pending, key)
			}
		}
		if err := s.dir.Update(ctx, func(tx *Tx) error { tx.putUses(batch); return nil }); err != nil {
			return err
		}
		// The keys of the stored batch are no longer pending.
		s.uses.mu.Lock()
		maps.DeleteFunc(s.uses.last, func(key string, _ time.Time) bool { return !batch[key].IsZero() })
		s.uses.mu.Unlock()
	}
	return nil
}

// putUses writes the last uses of access keys into the documents of their users, each document once.
func (tx *Tx) putUses(last map[string]time.Time) {
	editedCopies := map[*Identity]*Identity{} // by the stored user
	for key, at := range last {
		u := tx.signer(key)
		if u == nil || !at.After(u.LastUsed[key]) {
			continue
		}
		// If this gateway has another root password, it has loaded root's keys as inactive. Storing its copy of u would
		// deactivate them at the other gateways too.
		if tx.root.passwordChangedSince(u) {
			continue
		}
		if editedCopies[u] == nil {
			editedCopies[u] = u.editableCopy()
		}
		editedCopies[u].LastUsed[key] = at
	}
	for _, u := range editedCopies {
		tx.PutIdentity(u)
	}
}

// userOfKey returns the user of the access key that ListAccessKeys shows with that id, and the key itself.
func (s *State) userOfKey(id string) (*Identity, string) {
	if u := s.signer(id); u != nil {
		return u, id
	}
	// A key that is the name of its user is shown with an id that is derived from the name.
	for _, u := range s.identities {
		if u.Kind == User && derivedID("AKIA", u.Name, keyLength) == id {
			return u, u.Name
		}
	}
	return nil, ""
}

func getAccessKeyLastUsed(c *call) (fields, error) {
	u, key := c.state.userOfKey(c.Form.Get("AccessKeyId"))
	if u == nil {
		return nil, noSuchEntity("Access Key", c.Form.Get("AccessKeyId"))
	}
	at := u.LastUsed[key]
	if newer := c.uses.pending()[key]; newer.After(at) {
		at = newer
	}
	use := fields{{"ServiceName", "N/A"}, {"Region", "N/A"}, {"LastUsedDate", at}}
	return fields{{"UserName", u.Name}, {"AccessKeyLastUsed", use}}, nil
}
