package compare

import (
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/integration/bench/meter"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

func TestTableComparesStoresOfTheSameKindRoundByRound(t *testing.T) {
	testenv.Medium(t)
	stores := []*store{
		{title: "a", startTime: time.Second}, {title: "b", startTime: 240 * time.Millisecond},
		{title: "c", inContainers: true}, {title: "d", inContainers: true},
	}
	jobs := []job{{task: &task{title: "sync"}}, {get: true, size: meter.Large, callers: 4}}
	rounds := func(peak int64, rates ...float64) result { return result{rate: rates, peak: peak} }
	got := markdownTable(jobs, stores, [][]result{
		{rounds(9, 0.5), rounds(1, 1), rounds(3, 0.25), rounds(4, 0.2)},
		{rounds(1, 40, 10, 20), rounds(8, 20, 30, 60), rounds(1, 10), rounds(1, 6)},
	})
	want := `|  | a | b | c | d |
|---|--:|--:|--:|--:|
| sync | 2.0 s | ×2.0 | 4.0 s | ×0.8 |
| GET of 64 MiB, 4 at a time | 1,342 MB/s | ×3.0 | 671 MB/s | ×0.6 |
| start and a first upload | 1.0 s | 0.2 s | 0.0 s | 0.0 s |
| peak memory of all processes | 9 MiB | 8 MiB | 3 MiB | 4 MiB |
`
	if got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}
