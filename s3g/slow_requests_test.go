package s3g_test

import (
	"context"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/conformance"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// The holder of a stolen key must not be able to complete a request after the owner has revoked the key.
func TestSlowRequestNeedsItsRightsUntilTheEnd(t *testing.T) {
	t.Parallel()
	w := newTown(t)
	w.ok("alice", "PUT /bucket", "")
	w.ok("alice", "PUT /bucket?policy", jsonPolicy("Allow", `"*"`, `"s3:PutObject"`, ""))
	clerk := w.clerk("s3:*")
	w.ok("root", "PUT /office", "")
	slowly := func(change func()) func() {
		return func() {
			change()
			time.Sleep(1100 * time.Millisecond) // only a body of more than a second is confirmed
		}
	}
	if status := w.putWhile("bob", "/bucket/allowed", slowly(func() {})); status != 200 {
		t.Errorf("a slow PUT has the status %d", status)
	}
	removePolicy := func() { w.ok("alice", "DELETE /bucket?policy", "") }
	if status := w.putWhile("bob", "/bucket/denied", slowly(removePolicy)); status != 403 {
		t.Errorf("after the removal of the policy, the PUT has the status %d", status)
	}
	w.fails("alice", "GET /bucket/denied", "", 404, "NoSuchKey")
	api := &world{url: w.url, client: http.DefaultClient}
	root := conformance.Signer{AccessKey: "root", Secret: w.signers["root"].secret}
	stolen := api.credentials(t, root, "iam", "CreateAccessKey", "UserName", clerk)
	w.signers[stolen.AccessKey] = signer{stolen.AccessKey, stolen.Secret}
	revoke := func() {
		status, _, body := api.query(t, root, "iam", "DeleteAccessKey", "UserName", clerk, "AccessKeyId", stolen.AccessKey)
		if status != 200 {
			t.Errorf("%d %s", status, body)
		}
	}
	if status := w.putWhile(stolen.AccessKey, "/office/denied", slowly(revoke)); status != 403 {
		t.Errorf("after the revocation of the key, the PUT has the status %d", status)
	}
	w.fails("root", "GET /office/denied", "", 404, "NoSuchKey")
}

// The PUT stays allowed, but not the tags that it gives the object.
func TestSlowRequestNeedsAllItsPermissions(t *testing.T) {
	t.Parallel()
	w := newTown(t)
	w.ok("alice", "PUT /bucket", "")
	w.ok("alice", "PUT /bucket?policy", jsonPolicy("Allow", `"*"`, `"s3:*"`, ""))
	status := w.putWhile("bob", "/bucket/k", func() {
		w.ok("alice", "PUT /bucket?policy", jsonPolicy("Allow", `"*"`, `"s3:PutObject"`, ""))
		time.Sleep(1100 * time.Millisecond)
	}, "X-Amz-Tagging", "a=b")
	if status != 403 {
		t.Errorf("the PUT has the status %d", status)
	}
}

// The gateway decides about these requests only after it has read their documents.
func TestSlowDocumentIsJudgedByThePresentRights(t *testing.T) {
	t.Parallel()
	w := newTown(t)
	w.ok("root", "PUT /office", "")
	w.ok("root", "PUT /office/k", "")
	documents := map[string]string{
		"PUT /office/k?tagging": "<Tagging><TagSet><Tag><Key>a</Key><Value>stolen</Value></Tag></TagSet></Tagging>",
		"POST /office?delete":   "<Delete><Object><Key>k</Key></Object></Delete>",
	}
	clerks := map[string]string{}
	for op := range documents {
		clerks[op] = w.clerk("s3:*")
	}
	for op, doc := range documents {
		w.ok(clerks[op], "GET /office/k", "")
		w.sendWhile(clerks[op], op, doc, func() { w.dismiss(clerks[op]) }, "Content-MD5", contentMD5(doc))
		if tags := w.ok("root", "GET /office/k?tagging", ""); strings.Contains(tags, "stolen") {
			t.Errorf("%s: %s", op, tags)
		}
	}
}

// dismiss takes all rights from a clerk, and lets the requests under way become old enough to be judged again.
func (w *town) dismiss(clerk string) {
	api := &world{url: w.url, client: http.DefaultClient}
	root := conformance.Signer{AccessKey: "root", Secret: w.signers["root"].secret}
	status, _, body := api.query(w.T, root, "iam", "DeleteUserPolicy", "UserName", clerk, "PolicyName", "rights")
	if status != 200 {
		w.Errorf("%d %s", status, body)
	}
	time.Sleep(1100 * time.Millisecond)
}

func TestSlowFormIsJudgedByThePresentRights(t *testing.T) {
	t.Parallel()
	w := newTown(t)
	clerk := w.clerk("s3:*")
	w.ok("root", "PUT /bucket", "")
	fields := sign(signedForm(map[string]string{"key": "k"}), clerk, w.signers[clerk].secret)
	post := func(content string, meanwhile func()) int {
		body := strings.TrimSuffix(formBody(content, append(fields, "key", "k")...), "-\r\n") + "-"
		return w.sendWhile("", "POST /bucket", body, meanwhile, "Content-Type", formType)
	}
	if status := post("allowed", func() {}); status != 204 {
		t.Fatalf("the form has the status %d", status)
	}
	if status := post(strings.Repeat("denied", 10_000), func() { w.dismiss(clerk) }); status != 403 {
		t.Errorf("after the dismissal, the form has the status %d", status)
	}
	if got := w.ok("root", "GET /bucket/k", ""); got != "allowed" {
		t.Errorf("the object has %d bytes", len(got))
	}
}

func TestSlowAdministrationIsJudgedByThePresentRights(t *testing.T) {
	t.Parallel()
	w := newTown(t)
	clerk, op, policy := w.clerk("admin:*"), "PUT /minio/admin/v3/add-canned-policy?name=", iamPolicy("Allow", "s3:*")
	if status := w.sendWhile(clerk, op+"allowed", policy, func() {}); status != 200 {
		t.Fatalf("the request has the status %d", status)
	}
	if status := w.sendWhile(clerk, op+"denied", policy, func() { w.dismiss(clerk) }); status != 403 {
		t.Errorf("after the dismissal, the request has the status %d", status)
	}
}

func TestSlowArchiveEndsWithItsPermission(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	w := newTown(t)
	clerk := w.clerk("s3:*")
	w.ok("root", "PUT /office", "")
	w.ok("root", "PUT /office/large", strings.Repeat("x", 24<<20)) // more than the buffers of a connection hold
	w.ok("root", "PUT /office/late", "a secret")
	resp, err := http.DefaultClient.Do(w.signers[clerk].request(w, "POST", w.url+"/office?ozone-zip", "prefix=", nil))
	if err != nil {
		t.Fatal(err)
	}
	if resp.StatusCode != 200 {
		t.Fatalf("status = %v, want 200", resp.StatusCode)
	}
	defer resp.Body.Close()
	w.dismiss(clerk)
	if content, err := io.ReadAll(resp.Body); err == nil {
		t.Errorf("after the dismissal: the archive has gone on to %d bytes, want an error", len(content))
	} else if strings.Contains(string(content), "a secret") {
		t.Error("after the dismissal: the archive contains the secret")
	}
}

// For its Origin, the gateway looks up the bucket before it has read the form, which says what the request is.
func TestSlowFormIsJudgedByThePresentBucket(t *testing.T) {
	t.Parallel()
	w := newTown(t)
	w.ok("alice", "PUT /bucket", "")
	w.ok("alice", "PUT /bucket?acl", "", "X-Amz-Acl", "public-read-write")
	status := w.sendInTwo("", "POST /bucket", formBody("x", "key", "k"), 3, func() {
		w.ok("alice", "PUT /bucket?acl", "", "X-Amz-Acl", "private")
		time.Sleep(1100 * time.Millisecond)
	}, "Content-Type", formType, "Origin", "https://example.com")
	if status != 403 {
		t.Errorf("the form has the status %d", status)
	}
}

// A gateway accepts revoked credentials for some seconds. These must not be enough to get permanent ones.
func TestRevokedCredentialsChangeNothingInIAM(t *testing.T) {
	t.Parallel()
	w := newTown(t)
	api, om := &world{url: w.url, client: http.DefaultClient}, standalone.ClientOf(w.cluster)
	elsewhere := iam.NewDirectory(om, time.Now) // like another gateway
	change := func(user string, f func(*iam.Identity)) error {
		return elsewhere.Change(t.Context(), iam.User, user, func(_ *iam.Tx, u *iam.Identity) error { f(u); return nil })
	}
	for name, revoke := range map[string]func(user string) error{
		"revoked secret":  func(user string) error { return om.RevokeSecret(t.Context(), user) },
		"replaced secret": func(user string) error { return om.SetSecret(t.Context(), user, "another-secret") },
		"disabled user":   func(user string) error { return change(user, func(u *iam.Identity) { u.Disabled = true }) },
		"removed policy":  func(user string) error { return change(user, func(u *iam.Identity) { u.Inline = nil }) },
	} {
		clerk := w.clerk("iam:*AccessKey*")
		thief := conformance.Signer{AccessKey: clerk, Secret: w.signers[clerk].secret}
		api.credentials(t, thief, "iam", "CreateAccessKey")
		api.done(t, thief, "ListAccessKeys") // the gateway now has the credentials in its cache
		if err := revoke(clerk); err != nil {
			t.Fatal(err)
		}
		if status, _, body := api.query(t, thief, "iam", "CreateAccessKey"); status != 403 {
			t.Errorf("%s: %d %s", name, status, body)
		}
	}
}

// trickle is an endless body of 10 KB a second.
type trickle struct{ onRead func() }

func (b trickle) Read(p []byte) (int, error) {
	b.onRead()
	time.Sleep(100 * time.Millisecond)
	return min(len(p), 1000), nil
}

// An upload that never ends must not keep its space after its sender has been locked out.
func TestEndlessUploadEndsWithItsPermission(t *testing.T) {
	t.Parallel()
	w := newTown(t)
	clerk := w.clerk("s3:*")
	w.ok("root", "PUT /office", "")
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	body := trickle{onRead: sync.OnceFunc(func() { w.dismiss(clerk) })}
	r, err := http.NewRequestWithContext(ctx, "PUT", w.url+"/office/k", body)
	if err != nil {
		t.Fatal(err)
	}
	r.ContentLength = 1 << 30
	r.Header.Set("Expect", "100-continue") // the client reads the body only after the request has been authorized
	conformance.Signer{AccessKey: clerk, Secret: w.signers[clerk].secret}.Header(r, "UNSIGNED-PAYLOAD")
	resp, err := (&http.Transport{ExpectContinueTimeout: time.Minute}).RoundTrip(r)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != 403 {
		t.Errorf("the PUT has the status %d", resp.StatusCode)
	}
}
