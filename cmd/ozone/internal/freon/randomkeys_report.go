package freon

import (
	"fmt"
	"io"
	"time"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/freon/load"
)

// treeReport is the result of randomkeys.
type treeReport struct {
	volumes, buckets, keys, validated load.Report
	elapsed                           time.Duration
	err                               error // of the last phase
}

func (r *treeReport) status() string {
	if r.err != nil {
		return "Failed"
	}
	return "Success"
}

// print writes the report in Ozone's format.
func (r *treeReport) print(w io.Writer, t *tree) error {
	const rule = "***************************************************\n"
	fmt.Fprint(w, rule)
	fmt.Fprintf(w, "Status: %s\n", r.status())
	fmt.Fprintf(w, "Number of Volumes created: %d\n", r.volumes.Successes())
	fmt.Fprintf(w, "Number of Buckets created: %d\n", r.buckets.Successes())
	fmt.Fprintf(w, "Number of Keys added: %d\n", r.keys.Successes())
	fmt.Fprintf(w, "Average Time spent in volume creation: %s\n", clock(r.volumes.Latency.Mean()))
	fmt.Fprintf(w, "Average Time spent in bucket creation: %s\n", clock(r.buckets.Latency.Mean()))
	fmt.Fprintf(w, "Average Time spent in key write: %s\n", clock(r.keys.Latency.Mean()))
	fmt.Fprintf(w, "Total bytes written: %d\n", r.keys.Bytes)
	if t.validate {
		wrong := r.validated.Failures
		fmt.Fprintf(w, "Total number of writes validated: %d\n", r.validated.Successes()+wrong)
		fmt.Fprintf(w, "Successful validation: %d\n", r.validated.Successes())
		fmt.Fprintf(w, "Unsuccessful validation: %d\n", wrong)
	}
	_, err := fmt.Fprintf(w, "Total Execution time: %s\n%s", clock(r.elapsed), rule)
	return err
}

// randomKeysJSON uses Ozone's field names.
type randomKeysJSON struct {
	Status             string `json:"status"`
	NumOfThreads       int    `json:"numOfThreads"`
	NumOfVolumes       int64  `json:"numOfVolumes"`
	NumOfBuckets       int64  `json:"numOfBuckets"`
	NumOfKeys          int64  `json:"numOfKeys"`
	KeySize            int64  `json:"keySize"`
	ExecTime           string `json:"execTime"`
	DataWritten        int64  `json:"dataWritten"`
	MeanKeyWriteMicros int64  `json:"meanKeyWriteMicros"`
	P99KeyWriteMicros  int64  `json:"p99KeyWriteMicros"`
	WritesValidated    int64  `json:"writesValidated"`
	ValidationFailures int64  `json:"validationFailures"`
}

// json returns the report for programs.
func (r *treeReport) json(t *tree) randomKeysJSON {
	return randomKeysJSON{
		Status: r.status(), NumOfThreads: t.threads, NumOfVolumes: r.volumes.Successes(),
		NumOfBuckets: r.buckets.Successes(), NumOfKeys: r.keys.Successes(), KeySize: t.size,
		ExecTime: clock(r.elapsed), DataWritten: r.keys.Bytes,
		MeanKeyWriteMicros: r.keys.Latency.Mean().Microseconds(),
		P99KeyWriteMicros:  r.keys.Latency.Quantile(0.99).Microseconds(),
		WritesValidated:    r.validated.Successes(), ValidationFailures: r.validated.Failures,
	}
}

// clock formats a duration as Ozone does: hours:minutes:seconds,milliseconds.
func clock(d time.Duration) string {
	ms := d.Milliseconds()
	return fmt.Sprintf("%02d:%02d:%02d,%03d", ms/3_600_000, ms/60_000%60, ms/1000%60, ms%1000)
}
