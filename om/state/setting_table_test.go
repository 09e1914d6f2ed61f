package state

import (
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/bucketsetting"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// A new case of SetBucket needs a row in the table of settings, or undo, undelete and the import would miss it.
func TestEveryChangeOfABucketHasASetting(t *testing.T) {
	// These changes are about the identity of a bucket, or about its history itself.
	covered := map[string]bool{"owner": true, "s3_name": true, "undo_window_ns": true, "snapshot_schedule": true}
	changes := (&ompb.SetBucket{}).ProtoReflect().Descriptor().Oneofs().ByName("change")
	full := &ompb.BucketInfo{ObjectLock: &ompb.ObjectLock{}, PublicAccessBlock: &ompb.PublicAccessBlock{}, Acl: &ompb.ACL{}}
	for _, name := range bucketsetting.Names() {
		for _, b := range []*ompb.BucketInfo{{}, full} {
			covered[string(settingAsRequest(b, name, nil).ProtoReflect().WhichOneof(changes).Name())] = true
		}
	}
	for i := range changes.Fields().Len() {
		if name := string(changes.Fields().Get(i).Name()); !covered[name] {
			t.Errorf("SetBucket.%s has no row in package bucketsetting, or no case in property", name)
		}
	}
}
