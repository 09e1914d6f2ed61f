package state

import (
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Between a gateway's decision and its write, another request changes something. The write must be refused, and change
// nothing, exactly if the decision has depended on that.
func TestPremises(t *testing.T) {
	ofBucket := func(m *machine) *ompb.Premise {
		return ompb.BucketPremise(ref("read"), m.must(ompb.New(&ompb.GetBucket{Ref: ref("read")})).GetBucket())
	}
	ofKey := func(versionID string, aspects ompb.Aspects) func(*machine) *ompb.Premise {
		return func(m *machine) *ompb.Premise {
			return ompb.NewPremise(ref("read"), "k", versionID, m.must(get("read", "k")).GetKey().GetKey(), aspects)
		}
	}
	ofAbsentKey := func(*machine) *ompb.Premise { return ompb.NewPremise(ref("read"), "new", "", nil, ompb.Existence) }

	overwrite := func(m *machine) { m.must(commit("read", "k", nil)) }
	createKey := func(m *machine) { m.must(commit("read", "new", nil)) }
	deleteKey := func(m *machine) { m.must(remove("read", "k")) }
	tag := func(m *machine) {
		m.must(ompb.New(&ompb.SetKeyTags{Ref: ref("read"), Key: "k", Tags: map[string]string{"a": "b"}}))
	}
	turnOnVersioning := func(m *machine) {
		m.must(ompb.New(&ompb.SetBucket{Ref: ref("read"), Change: &ompb.SetBucket_Versioning{Versioning: "Enabled"}}))
	}
	removeBucket := func(m *machine) {
		deleteKey(m)
		m.must(deleteBucket(ref("read")))
	}
	recreateBucket := func(m *machine) {
		removeBucket(m)
		m.must(createBucket("vol", "read", "other", false))
	}
	addVersion := func(m *machine) {
		turnOnVersioning(m)
		overwrite(m)
	}

	for _, c := range []struct {
		name      string
		premise   func(*machine) *ompb.Premise
		meanwhile func(*machine)
		holds     bool
	}{
		{"bucket, with a new object", ofBucket, createKey, true},
		{"bucket, with a new setting", ofBucket, turnOnVersioning, false},
		{"bucket, deleted", ofBucket, removeBucket, false},
		{"bucket, deleted and created again", ofBucket, recreateBucket, false},
		{"absent key, beside another", ofAbsentKey, overwrite, true},
		{"absent key, created", ofAbsentKey, createKey, false},
		{"absent key, without its bucket", ofAbsentKey, removeBucket, false},
		{"existence, overwritten", ofKey("", ompb.Existence), overwrite, true},
		{"existence, deleted", ofKey("", ompb.Existence), deleteKey, false},
		{"content, beside another key", ofKey("", ompb.Content), createKey, true},
		{"content, overwritten", ofKey("", ompb.Content), overwrite, false},
		{"access, tagged", ofKey("", ompb.Access), tag, true},
		{"tags, tagged", ofKey("", ompb.Tags), tag, false},
		{"current version, below a newer one", ofKey("", ompb.Content), addVersion, false},
		{"named version, below a newer one", ofKey("null", ompb.Content), addVersion, true},
		{"named version, replaced", ofKey("null", ompb.Content), overwrite, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := testMachine(t)
			m.must(createBucket("vol", "read", "owner", false))
			overwrite(m)
			write := commit("bkt", "written", nil)
			alwaysHolds := ompb.NewPremise(ref("bkt"), "absent", "", nil, ompb.Existence)
			write.Premises = []*ompb.Premise{alwaysHolds, c.premise(m)}
			c.meanwhile(m)
			if c.holds {
				m.must(write)
				return
			}
			m.wants(write, ozerr.PremiseFailed)
			m.wants(get("bkt", "written"), ozerr.KeyNotFound)
		})
	}
}
