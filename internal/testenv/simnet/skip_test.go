package simnet

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

func TestSkipPostponesOnlyTheTimersThatAreDueMeanwhile(t *testing.T) {
	testenv.WithoutRace(t)
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		var sleepers sync.WaitGroup
		for asked, want := range map[time.Duration]time.Duration{
			latency:       latency, // the skip waits for this timer
			Overdue / 2:   time.Hour + Overdue/2,
			time.Minute:   idleFor + time.Hour + Overdue,
			2 * time.Hour: 2 * time.Hour,
		} {
			sleepers.Go(func() {
				<-time.After(asked)
				if time.Since(began) != want {
					t.Errorf("a timer of %v has fired after %v, want %v", asked, time.Since(began), want)
				}
			})
		}
		Skip(time.Hour)
		sleepers.Wait()
	})
}
