package history

import (
	"net/http"
	"reflect"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
)

func TestACLHeadersHideNoGrant(t *testing.T) {
	owner := client.Grant{ID: identity.CanonicalID("bob"), Permission: authz.FullControl}
	bucketOwner := client.Grant{ID: identity.CanonicalID("alice"), Permission: authz.FullControl}
	allRead := client.Grant{URI: identity.AllUsers, Permission: authz.Read}
	allWrite := client.Grant{URI: identity.AllUsers, Permission: authz.Write}
	for name, test := range map[string]struct {
		grants []client.Grant
		want   http.Header
	}{
		"private":      {[]client.Grant{owner}, http.Header{}},
		"read":         {[]client.Grant{owner, allRead}, http.Header{"X-Amz-Acl": {"public-read"}}},
		"read, write":  {[]client.Grant{allRead, allWrite}, http.Header{"X-Amz-Acl": {"public-read-write"}}},
		"write, read":  {[]client.Grant{allWrite, allRead}, http.Header{"X-Amz-Acl": {"public-read-write"}}},
		"bucket owner": {[]client.Grant{owner, bucketOwner}, http.Header{"X-Amz-Acl": {"bucket-owner-full-control"}}},
		"read, bucket owner": {[]client.Grant{allRead, bucketOwner}, http.Header{
			"X-Amz-Acl":                {"public-read"},
			"X-Amz-Grant-Read":         {"uri=" + identity.AllUsers},
			"X-Amz-Grant-Full-Control": {"id=" + bucketOwner.ID},
		}},
	} {
		var object client.Object
		object.Bucket.Owner = "alice"
		object.ACL = &client.ACL{Owner: "bob", Grants: test.grants}
		got := http.Header{}
		setACLHeaders(got, &object)
		if !reflect.DeepEqual(got, test.want) {
			t.Errorf("%s: got %v, want %v", name, got, test.want)
		}
	}
}
