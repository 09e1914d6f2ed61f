// Package replicationrule matches object versions against the filters of S3 replication rules.
package replicationrule

import (
	"strings"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Match returns the first enabled rule of the target that selects a version with this key and these tags, or nil.
// With anyTags, tag filters are ignored, because deletions have no tags.
func Match(target *ompb.ReplicationTarget, key string, tags map[string]string, anyTags bool) *ompb.ReplicationRule {
	for _, r := range target.GetRules() {
		if r.Disabled || !strings.HasPrefix(key, r.Prefix) {
			continue
		}
		if anyTags || hasAll(tags, r.Tags) {
			return r
		}
	}
	return nil
}

func hasAll(tags, wanted map[string]string) bool {
	for name, want := range wanted {
		if value, ok := tags[name]; !ok || value != want {
			return false
		}
	}
	return true
}
