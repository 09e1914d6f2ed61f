package guessing

import (
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/s3g/frontend/forwarded"
)

func at(address string) forwarded.Client { return forwarded.Client{Addr: netip.MustParseAddr(address)} }

// flood guesses on many connections for ten seconds, calls meanwhile, and returns the number of answers.
func flood(b *Brake, from forwarded.Client, connections int, meanwhile func()) int32 {
	var answers atomic.Int32
	var guessers sync.WaitGroup
	for range connections {
		guessers.Go(func() {
			for began := time.Now(); time.Since(began) < 10*time.Second; time.Sleep(10 * time.Millisecond) {
				b.Judge(from, "admin", false)
				answers.Add(1)
			}
		})
	}
	synctest.Wait()
	meanwhile()
	guessers.Wait()
	return answers.Load()
}

// signIn returns how long a right password waits.
func signIn(b *Brake, from forwarded.Client, key string) time.Duration {
	began := time.Now()
	b.Judge(from, key, true)
	return time.Since(began)
}

func TestGuessesAreSlowAndLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		b, guesser := NewBrake(250, zerolog.New(&log).Level(zerolog.WarnLevel)), at("2001:db8::1")
		answers := flood(b, guesser, 20, func() {
			if signIn(b, at("2001:db8::2"), "admin") == 0 {
				t.Error("the guesser can tell a right password from a wrong one without waiting")
			}
			if got := signIn(b, at("192.0.2.1"), "admin"); got > 0 {
				t.Errorf("wait of another address: got %v, want 0", got)
			}
			if got := signIn(b, guesser, "app"); got > 0 {
				t.Errorf("wait of another key: got %v, want 0", got)
			}
		})
		if answers > 10+20+16*10 { // the free ones, those that wait at the end, and 16 in each second
			t.Errorf("%d answers in ten seconds", answers)
		}
		if strings.Count(log.String(), `"remote":"2001:db8::1","access_key":"admin"`) != 1 {
			t.Errorf("the log is %s", &log)
		}
		if answers := flood(b, at("10.0.0.1"), 200, func() {}); answers > 200*6 {
			t.Errorf("%d answers on 200 connections from a private address", answers)
		}
	})
}

func TestStrangerAtTheSameAddressLocksNobodyOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, shared := range []forwarded.Client{at("192.0.2.1"), at("172.17.0.1"), {Proxied: true}} {
			for _, connections := range []int{50, 70} {
				b := NewBrake(64, zerolog.Nop())
				flood(b, shared, connections, func() {
					first, second := signIn(b, shared, "admin"), signIn(b, shared, "admin")
					if first > 2*time.Second {
						t.Errorf("the owner at %v: first wait: got %v, want at most %v",
							shared.Addr, first, 2*time.Second)
					}
					if second > 0 {
						t.Errorf("the owner at %v: second wait: got %v, want 0", shared.Addr, second)
					}
				})
			}
		}
	})
}

func TestWhenGuessesWait(t *testing.T) {
	const first = time.Second / 16
	// In a history, x is a wrong password, o the right one, and a dot a minute without a request.
	ten := strings.Repeat("x", 10)
	for name, row := range map[string]struct {
		history string
		want    time.Duration // for the last password
	}{
		"the tenth guess":            {ten, 0},
		"the eleventh guess":         {ten + "x", first},
		"one after the other":        {ten + "xxxxx", first},
		"the first right password":   {ten + "xo", first},
		"a proven password":          {"o" + ten + "xo", 0},
		"not yet forgotten":          {ten + strings.Repeat(".", 14) + "x", first},
		"forgotten":                  {ten + strings.Repeat(".", 15) + "x", 0},
		"a guess renews the memory":  {ten + strings.Repeat(".........x", 2), first},
		"a right password excuses":   {"o" + ten + "ox", 0},
		"it excuses only one":        {"o" + ten + "oxx", first},
		"the first one excuses none": {ten + "ox", first},
		"excuses are not saved up":   {"oxoooo" + ten + "x", first},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := NewBrake(1, zerolog.Nop())
			var began time.Time
			for _, event := range row.history {
				began = time.Now()
				if event == '.' {
					time.Sleep(time.Minute)
				} else {
					b.Judge(at("192.0.2.1"), "admin", event == 'o')
				}
			}
			if got := time.Since(began); got != row.want {
				t.Errorf("%s: got a wait of %v, want %v", name, got, row.want)
			}
		})
	}
}

func TestOnlySoManyGuessesWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := NewBrake(2, zerolog.Nop())
		var answers atomic.Int32
		var guessers sync.WaitGroup
		for range 13 {
			guessers.Go(func() {
				b.Judge(at("192.0.2.1"), "admin", false)
				answers.Add(1)
			})
			synctest.Wait()
		}
		if got := answers.Load(); got != 11 {
			t.Errorf("got %d answers at once, want 11", got)
		}
		guessers.Wait()
	})
}
