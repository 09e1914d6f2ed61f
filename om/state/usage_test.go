package state

import (
	"fmt"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func setQuota(of *ompb.UsageScope, bytes, objects uint64) *ompb.Request {
	return &ompb.Request{Op: &ompb.Request_SetQuota{SetQuota: &ompb.SetQuota{Of: of, Bytes: &bytes, Objects: &objects}}}
}

func getUsage(of *ompb.UsageScope) *ompb.Request {
	return &ompb.Request{Op: &ompb.Request_GetUsage{GetUsage: &ompb.GetUsage{Of: of}}}
}

func ofBucket(name string) *ompb.UsageScope {
	return &ompb.UsageScope{Scope: &ompb.UsageScope_Bucket{Bucket: ref(name)}}
}

var (
	ofVolume = &ompb.UsageScope{Scope: &ompb.UsageScope_Volume{Volume: "vol"}}
	ofAlice  = &ompb.UsageScope{Scope: &ompb.UsageScope_User{User: "alice"}}
)

// checkUsage compares usage with the model.
func (h *history) checkUsage() {
	var all amount
	for name, b := range h.truth.buckets {
		sum := h.truth.usage(name, b)
		all = all.plus(sum)
		h.wantUsage(ofBucket(name), sum)
	}
	h.wantUsage(ofVolume, all)
	h.wantUsage(ofAlice, all)
}

func (h *history) wantUsage(of *ompb.UsageScope, want amount) {
	u := h.m.must(getUsage(of)).GetUsage()
	if got := (amount{bytes: int64(u.Bytes), objects: int64(u.Objects)}); got != want {
		h.Fatalf("%v uses %v, want %v", of, u, want)
	}
}

// usage adds up the versions of a bucket and the parts of its open uploads.
func (m *model) usage(name string, b *mbucket) (sum amount) {
	for _, versions := range b.keys {
		for _, v := range versions {
			if !v.marker {
				sum = sum.plus(amount{bytes: v.size(), objects: 1})
			}
		}
	}
	for _, u := range m.uploads {
		if u.bucket != name || u.completed {
			continue
		}
		for _, p := range u.parts {
			sum.bytes += p.size()
		}
	}
	return sum
}

func (v *mversion) size() (n int64) {
	for _, b := range v.blocks {
		n += int64(b.Length)
	}
	return n
}

// A write beyond a limit of the bucket, the volume or the user fails and stores nothing.
func TestQuota(t *testing.T) {
	for name, of := range map[string]*ompb.UsageScope{"bucket": ofBucket("bkt"), "volume": ofVolume, "user": ofAlice} {
		t.Run(name, func(t *testing.T) {
			m := testMachine(t)
			next := uint64(100)
			put := func(key string, size uint64) *ompb.Request {
				next++
				return commit("bkt", key, nil, block(next, size))
			}
			m.must(setQuota(of, 100, 3))
			m.must(put("a", 60))
			m.wants(put("b", 41), ozerr.QuotaExceeded)
			m.must(put("b", 40))
			m.must(put("a", 60)) // replaces as many bytes
			m.wants(put("a", 61), ozerr.QuotaExceeded)
			m.wants(copyOf("bkt", "a", "bkt", "c"), ozerr.QuotaExceeded)
			upload := m.must(createUpload("bkt", "u")).GetUpload().UploadId
			m.wants(part("bkt", "u", upload, 1, "e", block(1, 1)), ozerr.QuotaExceeded)
			u := m.must(getUsage(of)).GetUsage()
			if u.Bytes != 100 {
				t.Errorf("used bytes: got %v, want 100", u.Bytes)
			}
			if u.Objects != 2 {
				t.Errorf("objects: got %v, want 2", u.Objects)
			}
			m.must(remove("bkt", "b"))
			m.must(part("bkt", "u", upload, 1, "e", block(2, 40)))
			m.wants(put("c", 1), ozerr.QuotaExceeded)
			m.must(complete("bkt", "u", upload, &ompb.Part{Number: 1, Etag: "e"})) // its parts count already
			m.must(commit("bkt", "empty", nil))
			m.wants(commit("bkt", "fourth", nil), ozerr.QuotaExceeded)
			m.must(setQuota(of, 0, 0))
			m.must(put("fourth", 1000))
			m.must(setQuota(of, 5, 1)) // below the usage: only deletes are possible
			m.wants(put("fifth", 1), ozerr.QuotaExceeded)
			m.must(remove("bkt", "fourth"))
		})
	}
}

// BenchmarkUsage measures a PUT with usage and quotas, in entries of one and of eight requests.
func BenchmarkUsage(b *testing.B) {
	for _, requests := range []int{1, 8} {
		b.Run(fmt.Sprintf("requests=%d", requests), func(b *testing.B) {
			m := testMachine(b)
			m.must(setQuota(ofBucket("bkt"), 1<<60, 1<<60))
			object := amount{bytes: 4096, objects: 1}
			tx := m.db.Update()
			defer func() { tx.Discard() }()
			for n := 1; b.Loop(); n++ {
				c := &call{tx: tx, index: m.index + 1, req: &ompb.Request{}}
				bucket, err := c.bucket(ref("bkt"), "")
				if err == nil {
					err = c.checkQuota(bucket, object)
				}
				if err != nil {
					b.Fatal(err)
				}
				c.countUsage(bucket, object)
				if n%requests > 0 {
					continue
				}
				m.index++
				if err := tx.Commit(m.index, 1); err != nil {
					b.Fatal(err)
				}
				tx = m.db.Update()
			}
		})
	}
}
