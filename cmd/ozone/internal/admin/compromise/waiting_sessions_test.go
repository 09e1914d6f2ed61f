package compromise_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/admin/compromise"
	"github.com/mini-ozone/mini-ozone/internal/security/passwordkey"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/conformance"
)

// A sessionSample is a request to STS that asks for a session of sessionLength.
type sessionSample struct {
	sender string // an access key, "session", or "" for an unsigned request
	do     string
}

const sessionLength = 900 * time.Second

func sessionSamples() []sessionSample {
	const length = " DurationSeconds=900"
	const role = " RoleArn=$:role/job RoleSessionName=second"
	return []sessionSample{
		{"app-key", "GetSessionToken" + length},
		{"app-key", "GetFederationToken Name=second PolicyArns.member.1.arn=$:policy/manage" + length},
		{"app-key", "AssumeRole" + length},
		{"app-key", "AssumeRole" + role + length},
		{"session", "AssumeRole" + role + length},
		{"", signIn + role + length},
		{"", signIn + length},
	}
}

// TestWaitingSessionEndsLikeAnEarlierOne holds each request to STS at each step while sessions are ended. A session
// that the request still yields must not outlive one that was issued just before the request began.
func TestWaitingSessionEndsLikeAnEarlierOne(t *testing.T) {
	testenv.Medium(t)
	t.Setenv(passwordkey.CheapInTests, "true")
	status := func(name, status string) string { return "PUT set-user-status?accessKey=" + name + "&status=" + status }
	denyEarlier := policyOf(`{"Effect":"Allow","Action":"*","Resource":"*"}`,
		`{"Effect":"Deny","Action":"*","Resource":"*","Condition":{"DateLessThan":{"aws:TokenIssueTime":"$now"}}}`)
	for name, steps := range map[string][]string{
		"disable": {status("app", "disabled"), status("pat", "disabled")},
		"disable and enable": {status("app", "disabled"), status("pat", "disabled"),
			status("app", "enabled"), status("pat", "enabled")},
		"delete the keys": {"DeleteAccessKey UserName=app AccessKeyId=app-key",
			"DeleteAccessKey UserName=app AccessKeyId=$passwordOf-app"},
		"detach the policy": {"DetachUserPolicy UserName=app PolicyArn=$:policy/manage",
			"DetachRolePolicy RoleName=job PolicyArn=$:policy/manage"},
		"revoke the user": {"revoke app"},
		"revoke the role": {"revoke role/job"},
		"deny earlier sessions": {
			"CreatePolicyVersion PolicyArn=$:policy/manage SetAsDefault=true PolicyDocument=" + denyEarlier},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			newStage(t).holdSessions(steps)
		})
	}
}

// A waitingSession is a request to STS that is held.
type waitingSession struct {
	name     string
	earlier  conformance.Signer // issued just before the request began
	response *httptest.ResponseRecorder
}

// holdSessions holds all requests at the same time, because sessions are dated in seconds, and some have to pass.
func (s *stage) holdSessions(revocation []string) {
	var requests sync.WaitGroup
	release := make(chan struct{})
	releaseAll := sync.OnceFunc(func() {
		close(release)
		requests.Wait()
	})
	defer releaseAll()

	var waiting []*waitingSession
	for _, sample := range sessionSamples() {
		sender := s.signer(sample.sender)
		for at, isHeld := 1, true; isHeld; at++ {
			w := &waitingSession{name: fmt.Sprintf("%s by %q, held at step %d", sample.do, sample.sender, at)}
			w.earlier = sessionIn(s.must(sender, sample.do))
			gateway := s.newGateway() // a held request may keep others at its gateway waiting
			reached := make(chan bool, 2)
			h := &hold{at: at, meanwhile: func() {
				reached <- true
				<-release
			}}
			requests.Go(func() {
				w.response = s.send(gateway, sender, sample.do, h)
				reached <- false
			})
			if isHeld = <-reached; isHeld {
				waiting = append(waiting, w)
			}
		}
	}
	latestExpiry := time.Now().Add(sessionLength)

	s.waitForSecondAfter(time.Now())
	s.variables["$now"] = time.Now().UTC().Format(time.RFC3339)
	s.asRoot(revocation...)
	if strings.HasPrefix(revocation[0], "revoke role/") { // also ends the sessions of the next seconds
		s.waitForSecondAfter(time.Now().Add(compromise.GatewayLag))
	}
	releaseAll()

	ended := 0
	for _, w := range waiting {
		earlierWorks := s.works(w.earlier)
		if !earlierWorks {
			ended++
		}
		if w.response.Code != http.StatusOK {
			continue
		}
		if s.works(sessionIn(w.response.Body.String())) && !earlierWorks {
			s.t.Errorf("%s: the session works, although an earlier one has ended", w.name)
		}
		expiry, err := time.Parse(time.RFC3339, element(w.response.Body.String(), "Expiration"))
		if err != nil || expiry.After(latestExpiry) {
			s.t.Errorf("%s: got the expiry %v (%v), want %v or earlier", w.name, expiry, err, latestExpiry)
		}
	}
	if ended == 0 {
		s.t.Error("the revocation has ended no session, so it tests nothing")
	}
	s.t.Logf("%d held requests, %d ended sessions", len(waiting), ended)
}

func (s *stage) waitForSecondAfter(moment time.Time) {
	testenv.Eventually(s.t, "the next second", func() bool { return time.Now().Unix() > moment.Unix() })
}

func (s *stage) works(session conformance.Signer) bool {
	return s.send(s.rootGateway, session, "GET /", nil).Code == http.StatusOK
}
