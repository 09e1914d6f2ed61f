package om

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func TestGatewaysWaitForNewsAboutTargets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var tests targetTests
		post := func() { _, _ = tests.relay(time.Now(), &ompb.TargetTest{Id: "a"}) }
		for _, step := range []struct {
			name  string
			do    func()
			wakes bool
		}{
			{"a new test", post, true},
			{"a poll of the same test", post, false},
			{"a changed target", tests.announce, true},
		} {
			pending, _ := tests.relay(time.Now(), nil)
			request := &ompb.RelayTargetTest{SeenNews: pending.News, WaitMs: 1000}
			hasReturned := make(chan struct{}, 2)
			await := func() {
				tests.awaitNews(t.Context(), request)
				hasReturned <- struct{}{}
			}
			go await()
			synctest.Wait()
			if len(hasReturned) > 0 {
				t.Fatalf("before %s: the request has not waited", step.name)
			}
			step.do()
			go await() // this gateway was busy meanwhile
			synctest.Wait()
			if got := len(hasReturned) == 2; got != step.wakes {
				t.Errorf("%s wakes both gateways: got %v, want %v", step.name, got, step.wakes)
			}
			<-hasReturned
			<-hasReturned
		}
	})
}

func TestChangeOfTargetsIsNews(t *testing.T) {
	o := newBenchOM(t, time.Hour)
	news := func() uint64 { return o.ask(ompb.New(&ompb.RelayTargetTest{})).GetTargetTests().GetNews() }
	before := news()
	noRules := &ompb.ChangeTargets_Rules_{Rules: &ompb.ChangeTargets_Rules{}}
	o.ask(ompb.New(&ompb.ChangeTargets{Ref: o.ref, Change: noRules}))
	if after := news(); after == before {
		t.Errorf("got the news %d again, want another", after)
	}
}
