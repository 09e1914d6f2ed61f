package state

import (
	"testing"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// A snapshot keeps the tags of a version, whether or not the version is still current. Revoked grants do not stay.
func TestSnapshotKeepsTagsButNotGrants(t *testing.T) {
	for name, change := range map[string]func(*machine){
		"current":       func(*machine) {},
		"overwritten":   func(m *machine) { m.put("bkt", "k", 2) },
		"deleted":       func(m *machine) { m.must(remove("bkt", "k")) },
		"current again": func(m *machine) { m.must(removeVersion("bkt", "k", m.put("bkt", "k", 2).VersionId)) },
	} {
		t.Run(name, func(t *testing.T) {
			m := undoMachine(t)
			m.must(setVersions("bkt", enabled))
			id := m.putPublic().VersionId
			setTags := func(tags map[string]string) {
				m.must(ompb.New(&ompb.SetKeyTags{Ref: ref("bkt"), Key: "k", VersionId: id, Tags: tags}))
			}
			setTags(map[string]string{"tag": "old"})
			m.must(createSnapshot("bkt", "s"))
			change(m)
			m.must(ompb.New(&ompb.SetKeyACL{Ref: ref("bkt"), Key: "k", VersionId: id, Acl: privateACL}))
			for _, tags := range []map[string]string{{"tag": "new"}, nil} {
				setTags(tags)
				k := m.must(getAt("bkt", "k", atSnapshot("s"))).GetKey().Key
				if k.Meta.GetTags()["tag"] != "old" {
					t.Errorf("after the version got the tags %v: tag in the snapshot: got %q, want %q",
						tags, k.Meta.GetTags()["tag"], "old")
				}
				if len(k.Acl.GetGrants()) != len(privateACL.Grants) {
					t.Errorf("after the version got the tags %v: grants in the snapshot: got %v, want %v",
						tags, len(k.Acl.GetGrants()), len(privateACL.Grants))
				}
			}
		})
	}
}
