// Package theft finds the credentials that a thief has gained with a stolen key, and takes back the thief's changes of
// IAM. It reads the history of IAM (trace.go), computes each document without the thief's changes (replay.go), and
// stores the documents that differ (plan.go).
package theft

import (
	"context"
	"maps"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
)

const (
	userPrefix = "user/"          // of the names of documents
	secretLag  = 30 * time.Second // for which a gateway may accept a replaced secret
)

// trace follows a thief through the history of IAM.
type trace struct {
	name     string
	since    time.Time
	suspects ompb.Suspects
	earlier  ompb.Suspects            // see earlierSuspects
	owners   map[string]string        // the users of all access keys that have existed since the theft
	known    map[string]*ompb.Suspect // by access key: the thief has chosen or read its present secret
	replays  map[string]*replay       // by name: the documents that the thief has changed
	issuers  []*ompb.Author           // see Plan.Issuers
	exported bool                     // the thief has read all secrets
	// trustChanged is the time of the thief's last change of a role or an identity provider.
	trustChanged time.Time

	isRole, admitsWebIdentities bool // see addRole
	isRoot                      bool // see addRoot
}

// follow reads the history twice, because a key may have been used before the first change that names its user.
func (t *trace) follow(ctx context.Context, c *client.Client, present []client.IAMDocument) (time.Time, error) {
	t.owners, t.known, t.replays = map[string]string{}, map[string]*ompb.Suspect{}, map[string]*replay{}
	t.suspect(t.name, t.since.UnixNano())
	if isWebIdentity(t.name) {
		t.suspects[0].AccessKey, t.suspects[0].User = "", t.name
	}
	if err := t.addRoot(ctx, c); err != nil {
		return time.Time{}, err
	}
	_, err := c.VisitIAMHistory(ctx, t.since, func(_ *ompb.Author, change *ompb.IAMChange) {
		before := client.IAMDocumentFrom(change.Before)
		t.addKeys(before)
		t.addRole(before)
	})
	if err != nil {
		return time.Time{}, err
	}
	for _, d := range present {
		t.addKeys(d)
		t.addRole(d)
	}
	if t.earlier, err = earlierSuspects(ctx, c, t.since); err != nil {
		return time.Time{}, err
	}
	knownFrom, err := c.VisitIAMHistory(ctx, t.beginning(), t.visit)
	maps.DeleteFunc(t.replays, func(_ string, r *replay) bool { return !r.changedByThief })
	return knownFrom, err
}

// addRoot suspects root under all its names if the stolen name is root's, because the operator may have changed that
// name together with the password.
func (t *trace) addRoot(ctx context.Context, c *client.Client) error {
	gateways, err := c.RunningGateways(ctx)
	for _, gateway := range gateways {
		if gateway.RootName == t.name {
			t.isRoot = true
			t.suspects = append(t.suspects, &ompb.Suspect{User: ompb.Root, FromNs: t.since.UnixNano()})
			break
		}
	}
	return err
}

// isWebIdentity relies on the space between provider and subject, which no other kind of name has.
func isWebIdentity(name string) bool { return strings.Contains(name, " ") }

func (t *trace) suspect(accessKey string, fromNs int64) *ompb.Suspect {
	s := &ompb.Suspect{AccessKey: accessKey, FromNs: fromNs}
	t.suspects = append(t.suspects, s)
	return s
}

func (t *trace) addKeys(d client.IAMDocument) {
	user, ok := strings.CutPrefix(d.Name, userPrefix)
	if !ok || len(d.Content) == 0 {
		return
	}
	if parse(d)[ofRootField] == nil { // the root password is not stored
		t.owners[user] = user
	}
	for _, k := range d.Keys {
		if user == t.name && t.owners[k.ID] != user {
			t.suspect(k.ID, t.since.UnixNano())
		}
		t.owners[k.ID] = user
	}
}

func (t *trace) visit(by *ompb.Author, change *ompb.IAMChange) {
	hostile, name := t.suspects.Include(by), change.After.GetName()
	for _, key := range change.NewSecrets {
		if !hostile && (key == t.name || t.owners[key] == t.name) {
			t.issuers = append(t.issuers, by)
		}
		if hostile {
			t.learn(key, by)
		} else if s := t.known[key]; s != nil {
			s.UntilNs = by.DateNs
			delete(t.known, key)
		}
	}
	switch distrusted := hostile || t.earlier.Include(by); {
	case name == "", !distrusted && t.replays[name] == nil, name == iam.ExportMark && !hostile:
	case name == iam.ExportMark:
		t.exported = true
		for key := range t.owners {
			t.learn(key, by)
		}
	default:
		r := t.replayChange(change, distrusted || change.ByRevocation)
		r.changedByThief = r.changedByThief || hostile
	}
	if hostile && grantsSessions(name) {
		if t.trustChanged.IsZero() {
			t.suspects = append(t.suspects, &ompb.Suspect{User: ompb.AnyWebIdentity, FromNs: by.DateNs})
		}
		t.trustChanged = time.Unix(0, by.DateNs)
		t.addOpenedRole(name, by)
	}
}

// grantsSessions reports whether the document with this name decides who may begin sessions of roles.
func grantsSessions(name string) bool {
	return strings.HasPrefix(name, ompb.RolePrefix) || strings.HasPrefix(name, "oidc-provider/")
}

// learn notes that the thief knows the secret of an access key from a change on.
func (t *trace) learn(accessKey string, by *ompb.Author) {
	if t.known[accessKey] == nil {
		t.known[accessKey] = t.suspect(accessKey, by.DateNs)
	}
}

func (t *trace) replayChange(change *ompb.IAMChange, distrusted bool) *replay {
	before, after := parse(client.IAMDocumentFrom(change.Before)), parse(client.IAMDocumentFrom(change.After))
	r := t.replays[change.After.Name]
	if r == nil {
		r = &replay{good: before, stored: before}
		t.replays[change.After.Name] = r
	}
	r.keep(before) // what has happened in between has no signer
	if distrusted {
		r.skip(after)
	} else {
		r.keep(after)
	}
	return r
}

// suspectsInBuckets adds anonymous callers, because a thief who has opened a bucket needs no key there.
func (t *trace) suspectsInBuckets() ompb.Suspects {
	for _, s := range t.suspects {
		if s.UntilNs != 0 {
			s.UntilNs += int64(secretLag)
		}
	}
	return append(t.suspects, &ompb.Suspect{FromNs: t.since.UnixNano()})
}
