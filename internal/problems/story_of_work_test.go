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

func TestWorkIsLoggedTwice(t *testing.T) {
	const both = "work began: Removal of /a|work ended: Removal of /a"
	// There is a status every ten seconds: with work (w), without work (-), or without a leader (?).
	for statuses, want := range map[string]string{"w": "", "wwwwwwww": both, "ww-ww-ww": both, "ww?????ww": both} {
		synctest.Test(t, func(t *testing.T) {
			var log strings.Builder
			watch := NewWatch(zerolog.New(&log).Level(zerolog.WarnLevel))
			for _, letter := range statuses + "----" {
				status := &ompb.ClusterStatus{}
				switch letter {
				case 'w':
					status.Work = []*ompb.Work{{Kind: ompb.WorkRemoval, Subjects: map[string]string{"id": "/a"}}}
				case '?':
					status.Problems = parse("status-unknown")
				}
				watch.Observe(status)
				time.Sleep(10 * time.Second)
			}
			messages := regexp.MustCompile(`work \w+: [^"]*`).FindAllString(log.String(), -1)
			if got := strings.Join(messages, "|"); got != want {
				t.Errorf("%s: got %q, want %q", statuses, got, want)
			}
		})
	}
}
