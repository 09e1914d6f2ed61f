package compromise_test

import (
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/security/passwordkey"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/conformance"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
	"github.com/mini-ozone/mini-ozone/s3g/minio/admin"
)

func TestWaitingRequestStoresNothingMore(t *testing.T) {
	testenv.Medium(t)
	t.Setenv(passwordkey.CheapInTests, "true")
	all := samples()
	if testenv.Race {
		all = slices.DeleteFunc(all, func(s sample) bool { return !s.typical })
	}
	for group := range slices.Chunk(all, 8) { // each in a new store, because a Plan reads the whole history
		t.Run("from "+group[0].operation(), func(t *testing.T) {
			t.Parallel()
			holdEach(t, group)
		})
	}
}

func TestEveryOperationIsHeld(t *testing.T) {
	covered := map[string]bool{
		// These change nothing in IAM.
		"SimulatePrincipalPolicy": true, "DeleteLoginProfile": true, "import-iam-dry-run": true,
		"set-bucket-quota": true, "import-bucket-metadata": true,
		"set-remote-target": true, "remove-remote-target": true, "replication/diff": true,
	}
	for _, s := range samples() {
		covered[s.operation()] = true
	}
	for _, s := range sessionSamples() {
		covered[sample{do: s.do}.operation()] = true
	}

	onlyReads := regexp.MustCompile(`^(List|Get).*`)
	issuesSession := regexp.MustCompile(`Token$`)
	for _, name := range iam.Operations() {
		if !covered[name] && (!onlyReads.MatchString(name) || issuesSession.MatchString(name)) {
			t.Errorf("%s needs a sample", name)
		}
	}
	for path, method := range admin.Operations() {
		if !covered[path] && method != http.MethodGet {
			t.Errorf("%s needs a sample", path)
		}
	}
}

// holdEach holds each sample at each step, with each revocation. Once the revocation has succeeded, the request must
// not change IAM.
func holdEach(t *testing.T, all []sample) {
	s := newStage(t)
	initial := s.documents()
	gateway := s.newGateway()
	plays := 0
	for _, sample := range all {
		for _, revocation := range revocationsFor(sample) {
			for at := 1; ; at++ {
				s.restore(initial)
				plays++
				held, problem := s.play(gateway, sample, revocation, at)
				if problem != "" {
					t.Errorf("%.70s, and at step %d: %.50s: %s", sample.do, at, revocation.name, problem)
				}
				if !held || problem != "" {
					break
				}
			}
		}
	}
	t.Logf("%d plays", plays)
}

// play sends a sample, and performs a revocation at its step with the number at. held is false if there is no such
// step. problem is "" if all is well.
func (s *stage) play(gateway http.Handler, sample sample, r revocation, at int) (held bool, problem string) {
	sender := s.signer(r.sender)
	s.fillCaches(gateway, sender)
	before := s.contents()
	h := &hold{at: at, meanwhile: func() {
		s.asRoot(r.steps...)
		before = s.contents()
	}}
	w := s.send(gateway, sender, sample.do, h)
	after := s.contents()

	if !h.happened() {
		if w.Code >= 300 || maps.Equal(before, after) {
			return false, fmt.Sprintf("undisturbed, got %d %s, want a change", w.Code, w.Body)
		}
		return false, ""
	}
	if user, ok := passwordInGap(h.laterCalls); ok {
		if strings.HasSuffix(r.name, "the password") && sample.do == ownPassword {
			return true, "" // the sender has a password again
		}
		before["password of "+user] = after["password of "+user]
	}
	var changed []string
	both := maps.Clone(before)
	maps.Copy(both, after)
	for name := range both {
		if before[name] != after[name] {
			changed = append(changed, name)
		}
	}
	if len(changed) > 0 {
		return true, fmt.Sprintf("got %d and later changes of %q, want none", w.Code, changed)
	}
	return true, ""
}

// fillCaches makes a gateway remember the present rights, and the secret of a sender.
func (s *stage) fillCaches(gateway http.Handler, sender conformance.Signer) {
	s.send(gateway, s.root(), "GetCallerIdentity", nil) // or the sender would wait like a stranger
	s.send(gateway, sender, "GetCallerIdentity", nil)
}

// passwordInGap reports whether a request was held between its last reading of IAM and the change of a user's password.
// That one change may still happen, see docs/limits.md.
func passwordInGap(laterCalls []*ompb.Request) (user string, ok bool) {
	for _, call := range laterCalls {
		if call.GetGetIam() != nil {
			break
		}
		if secret := call.GetGetSecret(); secret != nil && secret.Action != ompb.GetSecret_VERIFY {
			return secret.Name, true
		}
	}
	return "", false
}

func (s *stage) documents() client.IAMChanges {
	all, err := s.store.IAM(s.t.Context(), 0)
	if err != nil {
		s.t.Fatal(err)
	}
	return all
}

// contents returns what om has stored about IAM: the version of each document, the users, and their passwords.
func (s *stage) contents() map[string]string {
	all := map[string]string{}
	for _, document := range s.documents().Documents {
		all[document.Name] = fmt.Sprint(document.Version)
	}
	users, _, err := s.store.ListUsers(s.t.Context(), "", "", 0)
	if err != nil {
		s.t.Fatal(err)
	}
	for _, user := range users {
		all["row of "+user.Name] = user.Created.String()
		all["password of "+user.Name] = user.Modified.String()
	}
	return all
}

// restore brings back the documents and passwords of the setup, and adds the user plain, which has no document.
func (s *stage) restore(initial client.IAMChanges) {
	must := func(err error) {
		if err != nil {
			s.t.Fatalf("restore: %v", err)
		}
	}
	present := s.documents()
	var deletions []client.IAMDocument
	for _, document := range present.Documents {
		deletions = append(deletions, client.IAMDocument{Name: document.Name})
	}
	version, err := s.store.ChangeIAM(s.t.Context(), present.Version, deletions)
	must(err)

	for _, document := range initial.Documents {
		for i := range document.Keys {
			document.Keys[i].Secret = password
		}
	}
	_, err = s.store.ChangeIAM(s.t.Context(), version, initial.Documents)
	must(err)
	for _, user := range []string{"app", "ann", "plain"} {
		must(s.store.SetSecret(s.t.Context(), user, password))
	}
}
