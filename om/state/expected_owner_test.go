package state

import (
	"fmt"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// The bucket belongs to alice. Each request that can name an expected owner names bob, and then alice in both forms.
func TestEveryRequestHeedsTheExpectedOwner(t *testing.T) {
	t.Parallel()
	m := testMachine(t)
	m.must(commit("bkt", "k", nil)) // so that no request deletes the bucket
	isWrongOwner := map[string]bool{"bob": true, "alice": false, identity.CanonicalID("alice"): false}
	operations := new(ompb.Request).ProtoReflect().Descriptor().Oneofs().ByName("op").Fields()
	for i := range operations.Len() {
		for _, field := range []protoreflect.Name{"expected_owner", "source_expected_owner"} {
			operation := operations.Get(i)
			if operation.Message().Fields().ByName(field) == nil {
				continue
			}
			for owner, isWrong := range isWrongOwner {
				req := (&interpreter{machine: m}).parse(fmt.Sprintf("%s{%s:%q}", operation.Name(), field, owner))
				_, _, isChange := changes.find(req)
				_, _, isRead := reads.find(req)
				if !isChange && !isRead {
					continue // the leader answers it
				}
				if isWrong {
					m.refuses(req, ozerr.WrongBucketOwner)
				} else if got := m.do(req).Error; got.GetCode() == string(ozerr.WrongBucketOwner) {
					t.Errorf("%v: got %v, want the owner accepted", req, got)
				}
			}
		}
	}
}
