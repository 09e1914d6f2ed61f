package access

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/testenv/conformance"
	"github.com/mini-ozone/mini-ozone/s3g/frontend"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
	"github.com/mini-ozone/mini-ozone/s3g/sigv4"
)

// signedByBob returns a scene in which bob has signed a write to his bucket.
func signedByBob(t *testing.T) *scene {
	t.Helper()
	s := newScene(t, "user bob\nbucket-owner bob\n"+putObject)
	s.r.Auth.AccessKey = "bob"
	if err := s.control.Identify(s.r, "", func(string) error { return nil }); err != nil {
		t.Fatal(err)
	}
	return s
}

func TestRevokedCredentialsEndARequest(t *testing.T) {
	identifyAgain := func(s *scene) error {
		return s.control.Identify(s.r, "", func(secret string) error { return deniedUnless(secret == "secret") })
	}
	checks := map[string]func(*scene) error{
		"CatchUp":          func(s *scene) error { return s.control.CatchUp(s.r) },
		"TryCatchUpCaller": func(s *scene) error { return s.control.TryCatchUpCaller(s.r) },
		"AllowOperation":   (*scene).allowOperation,
		"Decide": func(s *scene) error {
			return s.control.Decide(s.r, &s.on, Need{Action: s.r.Action, Bucket: s.bucket})
		},
		"BucketOf": func(s *scene) error {
			_, err := s.control.BucketOf(s.r, &s.on)
			return err
		},
		"new bucket": func(s *scene) error {
			s.r.Action = "s3:CreateBucket"
			return identifyAgain(s)
		},
		"administration": func(s *scene) error {
			s.r.Action = "admin:ServerInfo"
			return identifyAgain(s)
		},
		"list of buckets": func(s *scene) error {
			s.r.Target.Level = request.Service
			return identifyAgain(s)
		},
	}
	for name, check := range checks {
		for want, change := range map[string]func(*scene){
			"":                   func(*scene) {},
			denied:               func(s *scene) { s.credential.Secret = "replaced" },
			"InvalidAccessKeyId": func(s *scene) { s.failures["credential"] = ozerr.UserNotFound },
		} {
			synctest.Test(t, func(t *testing.T) { // no time passes, so the caches stay fresh
				s := signedByBob(t)
				change(s)
				s.iamVersion++
				if got := s.code(check(s)); got != want {
					t.Errorf("%s: got the error %q, want %q", name, got, want)
				}
			})
		}
	}
}

func TestKnownChangeOfIAMIsNeverSkipped(t *testing.T) {
	s := signedByBob(t)
	s.iamVersion++
	s.add("unreadable IAM")
	for _, err := range []error{s.allowOperation(), s.allowOperation(), s.control.CatchUp(s.r)} {
		if got := s.code(err); got != unavailable {
			t.Errorf("got the error %q, want %q", got, unavailable)
		}
	}
}

func TestSlowRequestIsDecidedAgain(t *testing.T) {
	for _, row := range []struct{ meanwhile, confirmed, revoked string }{
		{"", "", ""},
		{"everybody Deny s3:PutObject b/*", denied, denied},
		{"everybody Deny s3:PutObjectTagging b/*", denied, denied},
		{"everybody Deny s3:PutObjectLegalHold b/*", denied, denied},
		{"bucket-owner eve", denied, denied},
		{"unreadable bucket", unavailable, ""},
	} {
		s := signedByBob(t)
		err := s.allowOperation()
		s.r.Incoming = new(frontend.Body)
		s.upload.LegalHold = true
		err = errors.Join(err, s.control.AllowProperties(s.r, &s.on, map[string]string{"t": "a"}, &s.upload.Protection))
		if err != nil {
			t.Fatal(err)
		}
		s.add(row.meanwhile)
		if got := s.code(s.control.Revoked(*s.r, s.on, true)); got != row.revoked {
			t.Errorf("Revoked after %q: got the error %q, want %q", row.meanwhile, got, row.revoked)
		}
		if got := s.code(s.control.Confirm(s.r, &s.on, true)); got != row.confirmed {
			t.Errorf("Confirm after %q: got the error %q, want %q", row.meanwhile, got, row.confirmed)
		}
	}
}

func TestConfirmSeesThePresentCaller(t *testing.T) {
	s := signedByBob(t)
	s.r.Caller.Principal = newScene(t, mayAll).r.Principal()
	if err := s.control.Confirm(s.r, &s.on, false); err != nil {
		t.Fatal(err)
	}
	if got := s.r.Principal(); got != nil {
		t.Errorf("got the former policies %v, want none", got)
	}
	s.r.Caller.Owner = "former owner"
	if got := s.code(s.control.Confirm(s.r, &s.on, false)); got != denied {
		t.Errorf("the key has another owner: got the error %q, want %q", got, denied)
	}
}

func TestIdentify(t *testing.T) {
	for length, want := range map[int]string{128: "", 129: "InvalidAccessKeyId"} {
		s := newScene(t, "anonymous")
		s.r.Auth.AccessKey = strings.Repeat("x", length)
		s.credential.User = s.r.Auth.AccessKey
		if got := s.code(s.control.Identify(s.r, "", func(string) error { return nil })); got != want {
			t.Errorf("access key of %d bytes: got the error %q, want %q", length, got, want)
		}
	}
	synctest.Test(t, func(t *testing.T) {
		s := newScene(t, "anonymous")
		s.r.Auth.AccessKey = "bob"
		began := time.Now()
		for range 11 {
			err := s.control.Identify(s.r, "", func(string) error { return s3err.SignatureDoesNotMatch })
			if err == nil || s.r.Caller != nil {
				t.Fatalf("wrong signature: got the caller %v and the error %v, want only an error", s.r.Caller, err)
			}
		}
		if time.Since(began) == 0 {
			t.Error("11 wrong signatures: got no delay, want one")
		}
	})
}

func TestPresignedURLCannotBecomeAnotherRequest(t *testing.T) {
	toHeaders := func(s *scene) error {
		s.r.Auth.Kind = sigv4.QueryV4
		return queryToHeaders(s.r)
	}
	checkRefusals(t, "NotImplemented", toHeaders, map[string][]string{"copy": {"query x-amz-<copy-source|acl> b/k"}})
	checkRefusals(t, "InvalidArgument", toHeaders, map[string][]string{
		"name":       {"query x-amz-meta-<\r|a> a"},
		"last value": {"query x-amz-meta-a a", "query x-amz-meta-a <\r|b>"},
	})
	s := newScene(t, "header X-Amz-Acl private\nquery x-amz-acl public-read")
	if err := toHeaders(s); err != nil {
		t.Fatal(err)
	}
	if got := s.r.Header.Get("X-Amz-Acl"); got != "private" {
		t.Errorf("got the ACL %q, want that of the header", got)
	}
}

func TestCatchingUpRenewsTheCaller(t *testing.T) {
	s := signedByBob(t)
	s.r.Caller.Principal = newScene(t, mayAll).r.Principal()
	s.iamVersion++
	if err := s.control.CatchUp(s.r); err != nil {
		t.Fatal(err)
	}
	if got := s.r.Principal(); got != nil {
		t.Errorf("got the former policies %v, want none", got)
	}
}

func TestSignaturesAreRefused(t *testing.T) {
	// signed makes a request without a body. It is signed with the secret and for the body that the query names.
	signed := func(s *scene, service string) {
		s.r.Request = httptest.NewRequestWithContext(t.Context(), http.MethodPost, "http://localhost/", nil)
		s.r.Received = s.r.Request
		s.r.Start = time.Now()
		signer := conformance.Signer{AccessKey: "bob", Secret: s.r.Query.Get("secret"), Service: service}
		hash := conformance.SHA256(s.r.Query.Get("body"))
		s.r.Header.Set("X-Amz-Content-Sha256", hash)
		signer.Header(s.r.Request, hash)
	}
	toS3 := func(s *scene) error {
		signed(s, "s3")
		return s.control.Authenticate(s.r)
	}
	toIAM := func(s *scene) error {
		signed(s, "iam")
		return s.control.AuthenticateQuery(s.r, sigv4.EmptySHA256)
	}
	for _, check := range []func(*scene) error{toS3, toIAM} {
		checkRefusals(t, "SignatureDoesNotMatch", check, map[string][]string{"secret": {"query secret <wrong|secret>"}})
		checkRefusals(t, "XAmzContentSHA256Mismatch", check, map[string][]string{
			"removed body": {"query secret secret", "query body <a|>"},
		})
	}
}
