package compare

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"

	"github.com/mini-ozone/mini-ozone/integration/bench/meter"
)

// markdownTable returns the table of the README. Plain processes are compared with the first plain process, and
// containers with the first store in containers. results has a row for each job, and a column for each store.
func markdownTable(jobs []job, stores []*store, results [][]result) string {
	row := func(title string, cell func(k int) string) string {
		cells := []string{title}
		for k := range stores {
			cells = append(cells, cell(k))
		}
		return "| " + strings.Join(cells, " | ") + " |\n"
	}
	table := row("", func(k int) string { return stores[k].title })
	table += "|---|" + strings.Repeat("--:|", len(stores)) + "\n"
	for i, j := range jobs {
		table += row(j.String(), func(k int) string {
			first := slices.IndexFunc(stores, func(s *store) bool { return s.inContainers == stores[k].inContainers })
			if k == first {
				return j.formatRate(meter.Median(results[i][k].rate))
			}
			return fmt.Sprintf("×%.1f", meter.RelativeTo(results[i][first].rate, results[i][k].rate))
		})
	}
	table += row("start and a first upload", func(k int) string {
		return fmt.Sprintf("%.1f s", stores[k].startTime.Seconds())
	})
	return table + row("peak memory of all processes", func(k int) string {
		var peak int64
		for i := range jobs {
			peak = max(peak, results[i][k].peak)
		}
		return humanize.Comma(peak) + " MiB"
	})
}

// formatRate shows operations per second in the unit that suits the job.
func (j job) formatRate(rate float64) string {
	switch {
	case j.task != nil:
		return fmt.Sprintf("%.1f s", 1/rate)
	case j.size == meter.Large:
		return humanize.Comma(int64(math.Round(rate*meter.Large/1e6))) + " MB/s"
	}
	return humanize.Comma(int64(math.Round(rate))) + "/s"
}
