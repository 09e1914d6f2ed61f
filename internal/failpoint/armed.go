//go:build failpoints

// Package failpoint, in builds with the tag failpoints: see failpoint.go.
//
// The environment variable MINI_OZONE_FAILPOINTS activates failpoints, separated by commas:
//
//	NAME=kill       the process kills itself (SIGKILL) at the first hit
//	NAME=kill@N     at the N-th hit
//	NAME=sleep:D@N  the N-th hit takes the duration D longer
//
// Each failpoint writes its name to the file MINI_OZONE_FAILPOINTS_LOG at its first hit, even if
// it is not active. A test checks with this file that all failpoints are reached.
package failpoint

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

type action struct {
	kill  bool
	sleep time.Duration
	at    int
}

// points returns the failpoints. It reads the environment only once.
var points = sync.OnceValue(func() *register {
	r := &register{hits: map[string]int{}, actions: map[string]action{}, log: os.Getenv("MINI_OZONE_FAILPOINTS_LOG")}
	for _, f := range strings.Split(os.Getenv("MINI_OZONE_FAILPOINTS"), ",") {
		if f == "" {
			continue
		}
		if err := r.arm(f); err != nil {
			fmt.Fprintln(os.Stderr, "MINI_OZONE_FAILPOINTS:", err)
			os.Exit(2)
		}
	}
	return r
})

type register struct {
	mu      sync.Mutex
	hits    map[string]int
	actions map[string]action
	log     string
}

// arm activates one failpoint, given as NAME=kill or NAME=sleep:DURATION, with an optional @N for the N-th hit.
func (r *register) arm(s string) error {
	name, what, ok := strings.Cut(s, "=")
	if !ok {
		return fmt.Errorf("%q is not NAME=ACTION", s)
	}
	a := action{at: 1}
	what, nth, counted := strings.Cut(what, "@")
	if counted {
		n, err := strconv.Atoi(nth)
		if err != nil || n < 1 {
			return fmt.Errorf("%q: which hit is %q?", s, nth)
		}
		a.at = n
	}
	d, sleeps := strings.CutPrefix(what, "sleep:")
	switch {
	case what == "kill":
		a.kill = true
	case sleeps:
		var err error
		if a.sleep, err = time.ParseDuration(d); err != nil {
			return err
		}
	default:
		return fmt.Errorf("%q: no action %q", s, what)
	}
	r.actions[name] = a
	return nil
}

// hit counts a hit of a failpoint, and logs the first one. It returns the action, and whether this hit triggers it.
func (r *register) hit(name string) (action, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.hits[name]++
	if r.hits[name] == 1 && r.log != "" {
		if f, err := os.OpenFile(r.log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o640); err == nil {
			_, _ = fmt.Fprintln(f, name) // after an error, the test reports the missing name
			_ = f.Close()
		}
	}
	a, armed := r.actions[name]
	return a, armed && r.hits[name] == a.at // an action is for one hit, such as the third
}

// Hit executes the action of a failpoint if it is due.
func Hit(name string) {
	a, due := points().hit(name)
	if !due {
		return
	}
	if a.kill {
		_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
		select {} // the signal does not arrive at once
	}
	time.Sleep(a.sleep)
}
