package features

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/integration/bench/meter"
)

const legend = `A ratio is our time divided by the peer's, so above 1 we are slower. "a / b" is at the smaller and the
larger size. Growth is our time at the larger size divided by that at the smaller one, of what the work allows.
Processor time (CPU) and peak memory are those of server + client, at the larger size.`

// result has the samples of all rounds, by side and then by size.
type result struct {
	row
	samples [2][2][]sample
	failed  bool
}

// figure selects a value of a sample.
type figure func(sample) float64

func wallTime(s sample) float64      { return s.wall.Seconds() }
func processorTime(s sample) float64 { return (s.server.time + s.client.time).Seconds() }

func (r result) values(side side, size int, f figure) (values []float64) {
	for _, s := range r.samples[side][size] {
		values = append(values, f(s))
	}
	return values
}

// median returns 0 for a side that has not run.
func (r result) median(side side, size int, f figure) float64 {
	if len(r.samples[side][size]) == 0 {
		return 0
	}
	return meter.Median(r.values(side, size, f))
}

// ratio returns 0 without a peer, and if the peer's time is too short for the kernel to count it.
func (r result) ratio(size int, f figure) float64 {
	peers := r.values(theirs, size, f)
	if len(peers) == 0 || slices.Contains(peers, 0) {
		return 0
	}
	return meter.RelativeTo(peers, r.values(ours, size, f))
}

// badness orders the table.
func (r result) badness() float64 {
	if r.failed {
		return math.Inf(1)
	}
	return r.ratio(large, wallTime)
}

// markdownTable has the failed rows first, and then the others by their ratio at the larger size.
func markdownTable(results []result, scale float64) string {
	titles := []string{"row", "peer", "size", "ratio", "CPU ratio", "growth", "our time", "peer's time",
		"our CPU", "peer's CPU", "our MiB", "peer's MiB"}
	line := func(cells []string) string { return "| " + strings.Join(cells, " | ") + " |\n" }
	table := line(titles) + "|---|---|" + strings.Repeat("--:|", len(titles)-2) + "\n"
	worstFirst := func(a, b result) int { return cmp.Compare(b.badness(), a.badness()) }
	for _, r := range slices.SortedStableFunc(slices.Values(results), worstFirst) {
		cells := make([]string, len(titles))
		copy(cells, append([]string{r.name, string(r.peer), r.size.format(scale)}, r.cells(scale)...))
		table += line(cells)
	}
	return table
}

func (r result) cells(scale float64) []string {
	if r.failed {
		return []string{"**failed**"}
	}
	allowed := 1
	if n := r.size.scaled(scale); !r.size.isFlat {
		allowed = n[large] / n[small]
	}
	cells := []string{
		boldAboveOne(r.ratio(small, wallTime)) + " / " + boldAboveOne(r.ratio(large, wallTime)),
		boldAboveOne(r.ratio(large, processorTime)),
		fmt.Sprintf("%.1f of %d", r.median(ours, large, wallTime)/r.median(ours, small, wallTime), allowed),
	}
	for _, cell := range []func(side) string{r.times, r.processorTimes, r.peaks} {
		peers := "-"
		if len(r.samples[theirs][large]) > 0 {
			peers = cell(theirs)
		}
		cells = append(cells, cell(ours), peers)
	}
	return cells
}

func (r result) times(side side) string {
	return formatSeconds(r.median(side, small, wallTime)) + " / " + formatSeconds(r.median(side, large, wallTime))
}

func (r result) processorTimes(side side) string {
	server := r.median(side, large, func(s sample) float64 { return s.server.time.Seconds() })
	client := r.median(side, large, func(s sample) float64 { return s.client.time.Seconds() })
	return formatSeconds(server) + " + " + formatSeconds(client)
}

// peaks returns the highest memory of any round.
func (r result) peaks(side side) string {
	var server, client int64
	for _, s := range r.samples[side][large] {
		server = max(server, s.server.peak)
		client = max(client, s.client.peak)
	}
	return fmt.Sprintf("%d + %d", server, client)
}

func formatSeconds(s float64) string {
	switch {
	case s == 0:
		return "0"
	case s >= 1:
		return fmt.Sprintf("%.2f s", s)
	case s >= 0.01:
		return fmt.Sprintf("%.0f ms", s*1000)
	}
	return fmt.Sprintf("%.2f ms", s*1000)
}

func formatRatio(ratio float64) string {
	if ratio == 0 {
		return "-"
	}
	return fmt.Sprintf("%.2f", ratio)
}

func boldAboveOne(ratio float64) string {
	if ratio > 1 {
		return "**" + formatRatio(ratio) + "**"
	}
	return formatRatio(ratio)
}
