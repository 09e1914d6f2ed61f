package faults

import (
	"flag"
	"slices"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

var named = flag.String("faults.named", "", "TestSomeFaults runs these trials, separated by spaces, instead of its own")

// sample returns a few fixed trials, each with the steps that it needs. Each fault is in a call without which its
// step cannot end, so it strikes in every run. None makes the store wait for a minute.
func sample() map[string]string {
	return map[string]string{
		"one-disk/churn,om:table:N.sst,truncate,2,ENOSPC,once":      "create churn crash",
		"one-disk/fill,datanode-N:containers:N.log,flip,4":          "create fill restart",
		"one-disk/fill,datanode-N:containers:N.log,unreadable,4":    "create fill crash",
		"one-disk/create,om:log:N-N.wal,unreadable,1":               "create crash",
		"six-disks/create,label,unreadable,1":                       "create crash",
		"six-disks/churn,tables:table:N.sst,truncate,2,ENOSPC,once": "create fill churn crash",
		"three-oms/churn,log:N-N.wal,sync,8,EIO,once":               "create lead churn",
	}
}

// TestSomeFaults is a fixed sample of TestEveryFault. With -faults.named, it repeats trials of TestEveryFault.
func TestSomeFaults(t *testing.T) {
	testenv.Long(t)
	for name := range strings.FieldsSeq(*named) {
		tryNamed(t, name, nil)
	}
	for name, steps := range sample() {
		if *named == "" {
			tryNamed(t, name, strings.Fields(steps))
		}
	}
}

// tryNamed runs the trial with a name such as "one-disk/fill,format,flip,4", with these steps, or else with all.
func tryNamed(t *testing.T, name string, steps []string) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		layoutName, faultName, _ := strings.Cut(name, "/")
		f, err := parseFault(faultName)
		i := slices.IndexFunc(layouts(), func(l layout) bool { return l.name == layoutName })
		if err != nil {
			t.Fatalf("there is no such trial: fault %q: got error %v, want none", faultName, err)
		}
		if i < 0 {
			t.Fatalf("there is no such trial: got the layout %q, want a known one", layoutName)
		}
		l := layouts()[i]
		l.steps = slices.DeleteFunc(l.steps, func(s step) bool { return steps != nil && !slices.Contains(steps, s.name) })
		if !newTrial(t, l, f).run() {
			t.Error("the fault did not strike")
		}
	})
}
