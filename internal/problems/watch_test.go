package problems

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func TestLogHasTheBeginningAndTheEnd(t *testing.T) {
	const lost = "disks-lost@a|"
	for name, c := range map[string]struct{ statuses, want string }{ // a status every ten seconds
		"a short problem":   {lost, ""},
		"a lasting problem": {strings.Repeat(lost, 100), "began: 1 disk lost|ended: 1 disk lost"},
		"it comes and goes": {strings.Repeat(lost+lost+"|", 50), "began: 1 disk lost|ended: 1 disk lost"},
		"a second disk": {lost + lost + "disks-lost@a@b|",
			"began: 1 disk lost|changed: 2 disks lost|ended: 2 disks lost"},
		"an election ends nothing": {lost + lost + strings.Repeat("status-unknown|", 5) + lost,
			"began: 1 disk lost|began: The status is unknown|ended: The status is unknown|ended: 1 disk lost"},
	} {
		synctest.Test(t, func(t *testing.T) {
			var log strings.Builder
			watch := NewWatch(zerolog.New(&log).Level(zerolog.WarnLevel))
			for status := range strings.SplitSeq(c.statuses+"|||", "|") {
				watch.Observe(&ompb.ClusterStatus{Problems: parse(status)})
				time.Sleep(10 * time.Second)
			}
			var messages []string
			for _, match := range regexp.MustCompile(`"problem ([^"]*)"`).FindAllStringSubmatch(log.String(), -1) {
				messages = append(messages, match[1])
			}
			if got := strings.Join(messages, "|"); got != c.want {
				t.Errorf("%s: got %q, want %q", name, got, c.want)
			}
		})
	}
}

// During an outage the status shows little else. What was known stays, except for an earlier outage.
func TestWhatAnOutageKeeps(t *testing.T) {
	watch := NewWatch(zerolog.Nop())
	for _, status := range []string{"disks-lost@a", "metadata-unavailable", "status-unknown"} {
		if !watch.Observe(&ompb.ClusterStatus{Problems: parse(status)}) {
			t.Errorf("%s: a problem waits to be logged: got false, want true", status)
		}
	}
	var got []Kind
	for _, p := range watch.present {
		got = append(got, Kind(p.Kind))
	}
	slices.Sort(got)
	if want := []Kind{DisksLost, StatusUnknown}; !slices.Equal(got, want) {
		t.Errorf("got the problems %q, want %q", got, want)
	}
}

// Alerts that read the log go by its levels.
func TestLevelOfTheLogIsTheSeverity(t *testing.T) {
	for kind, want := range map[Kind]string{ObjectsUnreadable: `"level":"error"`, DisksSlow: `"level":"warn"`} {
		synctest.Test(t, func(t *testing.T) {
			var log strings.Builder
			watch := NewWatch(zerolog.New(&log))
			for range 2 {
				watch.Observe(&ompb.ClusterStatus{Problems: []*ompb.Problem{kind.Of("the item")}})
				time.Sleep(beginsAfter)
			}
			for _, want := range []string{want, "the item"} {
				if !strings.Contains(log.String(), want) {
					t.Errorf("%s: got the log %s, want %s in it", kind, &log, want)
				}
			}
		})
	}
}

func TestOneServerGetsItsOwnAdvice(t *testing.T) {
	for _, entry := range Catalogue() {
		want := cmp.Or(entry.AdviceForOneServer.Text, entry.Advice.Text)
		if got := (Found{Kind: entry.Kind, OneServer: true}).Problem().Action; got != strings.TrimSpace(want) {
			t.Errorf("%s: got the advice %q, want %q", entry.Kind, got, want)
		}
	}
}
