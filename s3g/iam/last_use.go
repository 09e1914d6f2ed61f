package iam

import (
	"context"
	"maps"
	"slices"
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

// SaveUses stores when access keys were last used, from the times that Used has collected in memory. After an error,
// the unsaved times remain in memory for the next call.
func (s *Service) SaveUses(ctx context.Context) error {
	for _, batch := range splitUses(s.uses.pending()) {
		err := s.dir.Update(ctx, func(tx *Tx) error {
			tx.putUses(batch)
			return nil
		})
		if err != nil {
			return err
		}
		s.uses.forget(batch)
	}
	return nil
}

// splitUses divides the last uses of access keys into batches of at most usesPerSave, because om limits the size of a
// change.
func splitUses(lastUseByKey map[string]time.Time) (batches []map[string]time.Time) {
	allKeys := slices.Collect(maps.Keys(lastUseByKey))
	for keys := range slices.Chunk(allKeys, usesPerSave) {
		batch := map[string]time.Time{}
		for _, key := range keys {
			batch[key] = lastUseByKey[key]
		}
		batches = append(batches, batch)
	}
	return batches
}

// forget removes the access keys whose last use has been saved. If a key was used again while it was being saved, that
// use is lost. This is acceptable, because the stored times are only accurate to usePrecision anyway.
func (u *uses) forget(saved map[string]time.Time) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for accessKey := range saved {
		delete(u.last, accessKey)
	}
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

		// Root's access keys are tied to the root password under which they were stored. If this gateway has another
		// password, its in-memory copy of user has the keys deactivated. Writing that copy back would deactivate them
		// at all gateways.
		if deactivatedLocally := tx.root.passwordChangedSince(user); deactivatedLocally {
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

// userOfKey looks up an id from ListAccessKeys. It returns the key's owner, or nil, and the access key with which the
// owner signs requests. Usually that access key is listedID itself.
func (s *State) userOfKey(listedID string) (owner *Identity, accessKey string) {
	if user := s.userSigningWith(listedID); user != nil {
		return user, listedID
	}
	// Some users sign with their name as the access key. Such a key is listed under an id "AKIA..." made from the name.
	for _, user := range s.identities {
		if user.Kind == User && derivedID("AKIA", user.Name, keyLength) == listedID {
			return user, user.Name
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
