// Package expiration evaluates AWS's lifecycle rules, but does not carry them out. om uses it to
// find the versions that are due (om/lifecycle), and the gateway to set the header
// x-amz-expiration.
//
// The rules are AWS's
// (https://docs.aws.amazon.com/AmazonS3/latest/userguide/intro-lifecycle-rules.html): a version is due a
// number of days after its creation (or after it became noncurrent), rounded up to the next midnight
// UTC. If several rules match, the earliest date counts.
package expiration

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// The rules of a bucket in the form in which om stores them. Numbers that are 0 are not set.
type (
	Config = ompb.Lifecycle
	Rule   = ompb.LifecycleRule
)

// Encode returns the content of the lifecycle document of a bucket.
func Encode(c *Config) ([]byte, error) { return proto.MarshalOptions{Deterministic: true}.Marshal(c) }

// Decode is the inverse of Encode.
func Decode(content []byte) (*Config, error) {
	c := new(Config)
	if err := proto.Unmarshal(content, c); err != nil {
		return nil, fmt.Errorf("decode lifecycle rules: %w", err)
	}
	return c, nil
}

// Date returns the time of a rule, zero if it is not set.
func Date(ns int64) time.Time {
	if ns == 0 {
		return time.Time{}
	}
	return time.Unix(0, ns).UTC()
}

// matches reports whether the filter of r selects v. If the tags of v are unknown, it reports whether it may do so.
func matches(r *Rule, v *Version) bool {
	if !strings.HasPrefix(v.Key, r.Prefix) {
		return false
	}
	tooSmall := r.LargerThan != nil && v.Size <= *r.LargerThan
	tooLarge := r.SmallerThan != nil && v.Size >= *r.SmallerThan
	if tooSmall || tooLarge {
		return false
	}
	if v.TagsUnknown {
		return true
	}
	for k, want := range r.Tags {
		if has, ok := v.Tags[k]; !ok || has != want {
			return false
		}
	}
	return true
}

// Version holds the properties of a version of an object, or of a delete marker, on which rules depend.
type Version struct {
	Key          string
	Size         uint64
	Tags         map[string]string
	TagsUnknown  bool      // all filters for tags match
	Modified     time.Time // of this version
	DeleteMarker bool

	Latest bool // the current version
	Only   bool // there is no other version of the key

	// Of a version that is not the latest:
	NoncurrentSince time.Time // when the next newer version was created
	Newer           int       // noncurrent versions of the key that are newer, markers not counted
}

// Action is the action that is due for a version.
type Action int

// The actions.
const (
	Keep         Action = iota
	Expire              // delete the key: with versioning, by a delete marker
	Remove              // remove this noncurrent version
	RemoveMarker        // remove a delete marker that is the only version of its key
)

// Verdict is the result for a version: the action, the time from which it is due, and the id of
// the rule.
type Verdict struct {
	Action Action
	Due    time.Time
	Rule   string
}

// Calendar sets the length of a day. The zero value means 24 hours. With another length, for
// tests, dates are not rounded to midnight.
type Calendar struct{ Day time.Duration }

const realDay = 24 * time.Hour

// After returns the time this many days after t, rounded up to midnight UTC.
func (c Calendar) After(t time.Time, days uint32) time.Time {
	// Tests use shorter days, which have no midnight to round to.
	if c.Day != 0 && c.Day != realDay {
		mostDays := int64(math.MaxInt64 / c.Day) // more would overflow a Duration
		return t.Add(time.Duration(min(int64(days), mostDays)) * c.Day)
	}
	due := t.UTC().AddDate(0, 0, int(days))
	midnight := due.Truncate(realDay)
	if midnight.Before(due) {
		midnight = midnight.AddDate(0, 0, 1)
	}
	return midnight
}

// Judge returns the earliest action of the enabled rules for v. Action is Keep if there is none.
func Judge(c *Config, v *Version, cal Calendar) Verdict {
	var first Verdict
	for _, r := range c.Rules {
		if !r.Enabled || !matches(r, v) {
			continue
		}
		verdict := judgeByRule(r, v, cal)
		if verdict.Action == Keep {
			continue
		}
		if first.Action == Keep || verdict.Due.Before(first.Due) {
			first = verdict
		}
	}
	return first
}

// judgeByRule returns what one rule, whose filter matches v, does to v and when. The zero Verdict keeps the version.
func judgeByRule(r *Rule, v *Version, cal Calendar) Verdict {
	switch {
	case !v.Latest:
		return judgeNoncurrent(r, v, cal)
	case v.DeleteMarker:
		return judgeDeleteMarker(r, v, cal)
	case r.ExpireDays > 0:
		return Verdict{Expire, cal.After(v.Modified, r.ExpireDays), r.Id}
	case r.ExpireDateNs != 0:
		return Verdict{Expire, Date(r.ExpireDateNs), r.Id}
	}
	return Verdict{}
}

// expiresNoncurrent reports whether r removes noncurrent versions. Without days, it does so at the next midnight.
func expiresNoncurrent(r *Rule) bool { return r.NoncurrentDays > 0 || r.NoncurrentKeep > 0 }

// judgeNoncurrent returns whether and when a rule removes a version that is not the latest. The rule spares the newest
// NoncurrentKeep of these versions.
func judgeNoncurrent(r *Rule, v *Version, cal Calendar) Verdict {
	if !expiresNoncurrent(r) || v.Newer < int(r.NoncurrentKeep) {
		return Verdict{}
	}
	return Verdict{Remove, cal.After(v.NoncurrentSince, r.NoncurrentDays), r.Id}
}

// judgeDeleteMarker returns whether and when a rule removes a delete marker that is the latest version of its key.
func judgeDeleteMarker(rule *Rule, deleteMarker *Version, cal Calendar) Verdict {
	if !deleteMarker.Only {
		return Verdict{} // the key has older versions, and removing the marker would bring the object back
	}
	if rule.ExpireDeleteMarker != nil && *rule.ExpireDeleteMarker {
		return Verdict{Action: RemoveMarker, Due: deleteMarker.Modified, Rule: rule.Id} // due at once
	}

	// Otherwise the marker expires like an ordinary object, as on AWS.
	switch {
	case rule.ExpireDays > 0:
		return Verdict{Action: RemoveMarker, Due: cal.After(deleteMarker.Modified, rule.ExpireDays), Rule: rule.Id}
	case rule.ExpireDateNs != 0:
		return Verdict{Action: RemoveMarker, Due: Date(rule.ExpireDateNs), Rule: rule.Id}
	}
	return Verdict{}
}

// VersionPrefix returns the longest common prefix of all keys whose versions an enabled rule may
// affect. some is false if no rule affects versions.
func VersionPrefix(c *Config) (prefix string, some bool) {
	for _, r := range c.Rules {
		if !r.Enabled || !affectsVersions(r) {
			continue
		}
		if !some {
			prefix = r.Prefix
			some = true
		}
		for !strings.HasPrefix(r.Prefix, prefix) {
			prefix = prefix[:len(prefix)-1]
		}
	}
	return strings.ToValidUTF8(prefix, ""), some // the prefix may end within a character
}

// affectsVersions reports whether a rule does more than abort uploads.
func affectsVersions(r *Rule) bool {
	if r.ExpireDays != 0 || r.ExpireDateNs != 0 {
		return true
	}
	return r.ExpireDeleteMarker != nil || expiresNoncurrent(r)
}

// AsksTags reports whether the verdict may depend on the tags of v.
func AsksTags(c *Config, v *Version) bool {
	return slices.ContainsFunc(c.Rules, func(r *Rule) bool {
		filtersByTags := r.Enabled && len(r.Tags) > 0
		return filtersByTags && strings.HasPrefix(v.Key, r.Prefix)
	})
}

// AbortDue returns when to abort an upload of key that began at begun, and the id of the rule.
// The zero time means never.
func AbortDue(c *Config, key string, begun time.Time, cal Calendar) (due time.Time, rule string) {
	for _, r := range c.Rules {
		abortsUploads := r.Enabled && r.AbortUploadDays > 0
		if !abortsUploads || !strings.HasPrefix(key, r.Prefix) {
			continue
		}
		if d := cal.After(begun, r.AbortUploadDays); due.IsZero() || d.Before(due) {
			due = d
			rule = r.Id
		}
	}
	return due, rule
}
