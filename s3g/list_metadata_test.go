package s3g_test

import (
	"strings"
	"testing"
)

// A listing shows metadata only to those who have the right to a HEAD.
func TestListingShowsNoMoreThanAHead(t *testing.T) {
	w := newTown(t)
	w.ok("alice", "PUT /shown", "")
	w.ok("alice", "PUT /shown/plain", "", "x-amz-meta-colour", "red")
	w.ok("alice", "PUT /shown?policy", `{"Statement":{"Effect":"Allow","Principal":"*",
		"Action":["s3:ListBucket","s3:GetObject"],"Resource":["arn:aws:s3:::shown","arn:aws:s3:::shown/*"],
		"Condition":{"StringLike":{"s3:prefix":"p*"}}}}`)
	w.denied("bob", "HEAD /shown/plain", "") // only a listing has the key s3:prefix

	for _, listing := range []string{"/shown?list-type=ext-v1", "/shown?metadata=true"} {
		for user, want := range map[string]bool{"alice": true, "bob": false} {
			if got := strings.Contains(w.ok(user, "GET "+listing+"&prefix=p", ""), ">red<"); got != want {
				t.Errorf("%s shows the metadata to %s: got %v, want %v", listing, user, got, want)
			}
		}
	}
}

// XML cannot hold the bytes of a value that is not UTF-8, so a listing shows them as characters of Latin-1.
func TestListingShowsLatin1Metadata(t *testing.T) {
	w := newTown(t)
	w.ok("alice", "PUT /shown", "")
	w.ok("alice", "PUT /shown/menu", "", "x-amz-meta-place", "caf\xe9", "content-disposition", "th\xe9")
	for listing, values := range map[string][]string{
		"/shown?list-type=ext-v1": {">café<"},
		"/shown?metadata=true":    {">café<", ">thé<"},
	} {
		got := w.ok("alice", "GET "+listing, "")
		for _, want := range values {
			if !strings.Contains(got, want) {
				t.Errorf("%s: got %s, want %s in it", listing, got, want)
			}
		}
	}
}
