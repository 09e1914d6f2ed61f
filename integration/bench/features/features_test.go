package features

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestPatternsSelectWholeNames(t *testing.T) {
	rows := []row{{name: "put"}, {name: "put-large"}, {name: "get"}}
	for patterns, want := range map[string]string{
		"":            "put put-large get",
		"put":         "put",
		"put|get":     "put get",
		"get put.* p": "error",
		"get put.*":   "put put-large get",
		"(":           "error",
	} {
		selected, err := selectRows(rows, strings.Fields(patterns))
		var names []string
		for _, r := range selected {
			names = append(names, r.name)
		}
		if err != nil {
			names = []string{"error"}
		}
		if got := strings.Join(names, " "); got != want {
			t.Errorf("%q: got %q, want %q", patterns, got, want)
		}
	}
}

func TestEachRowHasItsOwnName(t *testing.T) {
	var names []string
	for _, r := range allRows() {
		if slices.Contains(names, r.name) {
			t.Errorf("got two rows %s, want one", r.name)
		}
		names = append(names, r.name)
	}
}

func TestScaledSizesStayPossible(t *testing.T) {
	for _, c := range []struct {
		size  size
		scale float64
		want  [2]int
	}{
		{linear(3000, "files"), 2, [2]int{600, 6000}},
		{linear(80, mib), 0.001, [2]int{1, 1}},
		{flat(maxParts, "parts").atMost(), 2, [2]int{1000, 10_000}},
		{flat(maxParts, "parts").atMost(), 0.1, [2]int{100, 1000}},
	} {
		if got := c.size.scaled(c.scale); got != c.want {
			t.Errorf("%v times %v: got %v, want %v", c.size, c.scale, got, c.want)
		}
	}
}

func TestTableHasMediansAndTheWorstRowsFirst(t *testing.T) {
	rounds := func(milliseconds ...time.Duration) (samples []sample) {
		for _, n := range milliseconds {
			d := n * time.Millisecond
			samples = append(samples, sample{d, usage{d / 2, int64(n)}, usage{d / 4, 1}})
		}
		return samples
	}
	files := linear(3000, "files")
	got := markdownTable([]result{
		{row: newRow("alone", flat(40, kib), minio), samples: [2][2][]sample{{rounds(4), rounds(8)}}},
		{row: newRow("fast", files, realMC), samples: [2][2][]sample{
			{rounds(4), rounds(40)}, {rounds(8), rounds(160)}}},
		{row: newRow("slow", files, realMC), samples: [2][2][]sample{
			{rounds(100, 900, 200), rounds(4000, 1000, 2000)}, {rounds(200, 200, 400), rounds(1000, 1000, 400)}}},
		{row: newRow("broken", files, restic), failed: true},
	}, 1)
	want := `| row | peer | size | ratio | CPU ratio | growth | our time | peer's time | our CPU | peer's CPU | our MiB | peer's MiB |
|---|---|--:|--:|--:|--:|--:|--:|--:|--:|--:|--:|
| broken | restic | 300 / 3,000 files | **failed** |  |  |  |  |  |  |  |  |
| slow | mc | 300 / 3,000 files | 0.50 / **4.00** | **4.00** | 10.0 of 10 | 200 ms / 2.00 s | 200 ms / 1.00 s | 1.00 s + 500 ms | 500 ms + 250 ms | 4000 + 1 | 1000 + 1 |
| fast | mc | 300 / 3,000 files | 0.50 / 0.25 | 0.25 | 10.0 of 10 | 4.00 ms / 40 ms | 8.00 ms / 160 ms | 20 ms + 10 ms | 80 ms + 40 ms | 40 + 1 | 160 + 1 |
| alone | MinIO | 4 / 40 KiB | - / - | - | 2.0 of 1 | 4.00 ms / 8.00 ms | - | 4.00 ms + 2.00 ms | - | 8 + 1 | - |
`
	if got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}
