package freon

import (
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/freon/load"
)

// The report has Ozone's format, which scripts read.
func TestRandomKeysReportText(t *testing.T) {
	r := treeReport{keys: load.Report{Bytes: 10 << 20}, elapsed: 3723004 * time.Millisecond}
	for i := range 1000 {
		r.keys.Latency.Add(time.Duration(i+1) * 100 * time.Microsecond)
	}
	r.volumes.Latency.Add(5 * time.Millisecond)
	r.validated.Failures = 1
	const want = `***************************************************
Status: Success
Number of Volumes created: 1
Number of Buckets created: 0
Number of Keys added: 1000
Average Time spent in volume creation: 00:00:00,005
Average Time spent in bucket creation: 00:00:00,000
Average Time spent in key write: 00:00:00,050
Total bytes written: 10485760
Total number of writes validated: 1
Successful validation: 0
Unsuccessful validation: 1
Total Execution time: 01:02:03,004
***************************************************
`
	var got strings.Builder
	if err := r.print(&got, &tree{validate: true}); err != nil {
		t.Errorf("print: got error %v, want none", err)
	} else if got.String() != want {
		t.Errorf("report: got\n%s\nwant\n%s", &got, want)
	}
}
