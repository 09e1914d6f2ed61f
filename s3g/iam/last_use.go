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

// userSigningWith returns the user who signs with an access key, nil if there is none with a document.
func (s *State) userSigningWith(accessKey string) *Identity {
	if u := s.keys[accessKey]; u != nil {
		return u
	}
	return s.Identity(User, accessKey)
}

// Used notes in memory that a permanent access key has signed a request. SaveUses later stores the time with the key's
// user.
func (s *Service) Used(accessKey string, at time.Time) {
	user := s.dir.state.Load().userSigningWith(accessKey)
	if user == nil {
		return // IAM has no user with which to store the time
	}
	// Storing the time makes every gateway load the user again, so do that at most once per usePrecision.
	if at.Sub(user.LastUsed[accessKey]) < usePrecision {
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

// putUses stores when access keys were last used. The times are kept with the keys' users, and a user with several keys
// is written only once.
func (tx *Tx) putUses(lastUseByKey map[string]time.Time) {
	editedCopies := map[*Identity]*Identity{} // by the stored user
	for accessKey, usedAt := range lastUseByKey {
		user := tx.userSigningWith(accessKey)
		if user == nil || !usedAt.After(user.LastUsed[accessKey]) {
			continue
		}
		if tx.root.passwordChangedSince(user) {
			// This user holds root's access keys, and was stored under a different root password than this gateway has.
			// The keys are therefore inactive in this gateway's memory. Writing the user back would deactivate them at
			// all gateways.
			continue
		}
		if editedCopies[user] == nil {
			editedCopies[user] = user.editableCopy()
		}
		editedCopies[user].LastUsed[accessKey] = usedAt
	}

	for _, edited := range editedCopies {
		tx.PutIdentity(edited)
	}
}

// userOfKey returns the user of the access key that ListAccessKeys shows with that id, and the key itself.
func (s *State) userOfKey(id string) (*Identity, string) {
	if u := s.userSigningWith(id); u != nil {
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
