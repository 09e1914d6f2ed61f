package problems

import (
	"regexp"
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
