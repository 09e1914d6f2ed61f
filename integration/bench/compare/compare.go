// Package compare measures S3 servers side by side. The servers take turns, so that what else
// the machine does affects all of them alike. For each it prints the median of the operations
// per second and of the processor time of an operation, how both relate to the first server, and the peak memory.
//
//	bench compare [-get] [-large] [-parts] [-delete] [-list] [-callers 1] [-folders 4] bin/ozone old/ozone minio weed
//	bench compare -idle 5m [-large -time 1m] [-folders 4] bin/ozone minio
//	bench compare -cluster old/bin bin
//	bench compare -compose process:path/to/minio run:bin path/to/minio bin
//	bench compare -four-servers [-delay 1ms] [-scheme http] path/to/minio bin/ozone [bin]
//
// In the first form each server is one process with one copy (see meter.StartStore), and the job
// is 4 KiB objects by 32 callers, 64 MiB ones by one, or pages of 1,000 keys by four. With -cluster each argument is a
// directory with the programs om, datanode and s3g, and may have settings behind it, as in
// bin,mini.memory=256MB. An om, three datanodes and a gateway run as
// processes, with three copies of all data, and do all the jobs of docs/reference/performance.md.
//
// -compose prints the README's table. Each argument is a column:
//
//	process:PROGRAM     "PROGRAM server" as a plain process
//	run:DIR             DIR/ozone, as "make run" starts it
//	PROGRAM             "PROGRAM server" in one container
//	DIR[,NAME=VALUE…]   compose/ozones3 with the programs in DIR, and these variables
package compare

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/mini-ozone/mini-ozone/integration/bench/meter"
)

// job is a kind of load to measure.
type job struct {
	get, list, parts, delete bool
	size, callers            int
	task                     *task // replaces the other fields
}

// listed is the number of keys in a page of a listing.
const listed = 1000

// String is like "PUT of 4 KiB, 32 at a time".
func (j job) String() string {
	if j.task != nil {
		return j.task.title
	}
	if j.list {
		return fmt.Sprintf("LIST of %d keys, %d at a time", listed, j.callers)
	}
	method := http.MethodPut
	if j.get {
		method = http.MethodGet
	} else if j.parts {
		method = "Multipart upload"
	} else if j.delete {
		method = "PUT and DELETE"
	}
	size := strings.Replace(humanize.IBytes(uint64(j.size)), ".0", "", 1)
	return fmt.Sprintf("%s of %s, %d at a time", method, size, j.callers)
}

// clusterJobs are described in docs/reference/performance.md.
var clusterJobs = []job{
	{size: meter.Small, callers: 32}, {size: meter.Small, callers: 1},
	{get: true, size: meter.Small, callers: 32}, {get: true, size: meter.Small, callers: 1},
	{size: meter.Large, callers: 4}, {get: true, size: meter.Large, callers: 4},
}

// Run runs the benchmark with the arguments of its subcommand.
func Run(ctx context.Context, args []string) error {
	flags := flag.NewFlagSet("compare", flag.ExitOnError)
	rounds := flags.Int("rounds", 0, "rounds; the medians count (default 7, with -compose 5)")
	length := flags.Duration("time", 0, "length of a measurement (default 2s, with -compose 3s)")
	get := flags.Bool("get", false, "read objects instead of writing them")
	large := flags.Bool("large", false, "objects of 64 MiB by one caller")
	parts := flags.Bool("parts", false, "like -large, as multipart uploads")
	remove := flags.Bool("delete", false, "delete each object after writing it")
	list := flags.Bool("list", false, "list pages of 1,000 keys")
	idle := flags.Duration("idle", 0, "instead of the speed, measure the memory this long after uploads")
	callers := flags.Int("callers", 0, "requests at a time; 0: the usual number for the job")
	folders := flags.Int("folders", 1, "folders of each server, as for several disks")
	cluster := flags.Bool("cluster", false, "compare clusters of processes; the arguments are directories with programs")
	compose := flags.Bool("compose", false, "print the README's table: plain processes, containers and compose/ozones3")
	fourServers := flags.Bool("four-servers", false, "compare clusters on four network namespaces; needs root")
	delay := flags.Duration("delay", 0, "with -four-servers: delay between the servers, in each direction")
	scheme := flags.String("scheme", "https", "with -four-servers from one line: http runs without certificates")
	only := flags.String("job", "", "only the jobs whose titles contain this text, such as '64 MiB'")
	_ = flags.Parse(args) // exits after an error
	if *compose {
		return runForDevelopment(ctx, flags.Args(), *only, cmp.Or(*rounds, 5), cmp.Or(*length, 3*time.Second))
	}
	*rounds = cmp.Or(*rounds, 7)
	*length = cmp.Or(*length, 2*time.Second)
	jobs := []job{{get: *get, parts: *parts, delete: *remove, size: meter.Small, callers: 32}}
	start := func(ctx context.Context, binary string) (*store, error) { return startStore(ctx, binary, *folders) }
	if *large || *parts {
		jobs[0].size, jobs[0].callers = meter.Large, 1
	}
	if *list {
		jobs[0] = job{list: true, size: meter.Small, callers: 4}
	}
	if *callers > 0 {
		jobs[0].callers = *callers
	}
	if *cluster {
		jobs, start = clusterJobs, startCluster
	} else if *fourServers {
		jobs = machineJobs()
	}
	jobs, err := selectJobs(jobs, *only)
	if err != nil {
		return err
	}
	if *fourServers {
		err = runOnMachines(ctx, flags.Args(), *scheme, *delay, *rounds, *length, jobs)
	} else if *idle > 0 {
		err = idleAfterLoad{large: *large, length: *length, pause: *idle}.run(ctx, flags.Args(), start)
	} else {
		err = run(ctx, flags.Args(), start, *rounds, *length, jobs)
	}
	return err
}

// selectJobs returns the jobs whose titles contain a text.
func selectJobs(jobs []job, text string) ([]job, error) {
	jobs = slices.DeleteFunc(slices.Clone(jobs), func(j job) bool { return !strings.Contains(j.String(), text) })
	if len(jobs) == 0 {
		return nil, fmt.Errorf("no job has %q in its title", text)
	}
	return jobs, nil
}

func run(ctx context.Context, paths []string, start func(context.Context, string) (*store, error), rounds int,
	length time.Duration, jobs []job) error {
	stores, results, err := measureInTurns(ctx, paths, start, rounds, length, jobs)
	if err != nil {
		return err
	}
	for i, j := range jobs {
		if err := report(j, stores, results[i]); err != nil {
			return err
		}
	}
	return nil
}

// measureInTurns starts the stores, measures and stops them. It returns the results by job, and then by store.
func measureInTurns(ctx context.Context, paths []string, start func(context.Context, string) (*store, error),
	rounds int, length time.Duration, jobs []job) ([]*store, [][]result, error) {
	var stores []*store
	for _, path := range paths {
		s, err := start(ctx, path)
		if err != nil {
			return nil, nil, fmt.Errorf("%s: %w", path, err)
		}
		defer s.stop()
		stores = append(stores, s)
	}
	results := make([][]result, len(jobs)) // of each store
	for i, j := range jobs {
		results[i] = make([]result, len(stores))
		for _, s := range stores {
			if err := s.prepare(ctx, j); err != nil {
				return nil, nil, fmt.Errorf("%s: %w", s.path, err)
			}
		}
	}
	for range rounds {
		for i, j := range jobs {
			for k, s := range stores {
				if err := s.measure(ctx, length, j, &results[i][k]); err != nil {
					return nil, nil, fmt.Errorf("%s: %s: %w", s.path, j, err)
				}
			}
		}
	}
	return stores, results, nil
}

// result has the values of all rounds.
type result struct {
	rate, user, system, total []float64
	peak                      int64 // MiB of memory
}

func report(j job, stores []*store, results []result) error {
	fmt.Println(j)
	w := tabwriter.NewWriter(os.Stdout, 0, 8, 2, ' ', 0)
	fmt.Fprintln(w, "server\top/s\tMB/s\tuser µs\tsystem µs\top/s ×\tCPU ×\tpeak MiB")
	for k, s := range stores {
		r := results[k]
		rate := meter.Median(r.rate)
		fmt.Fprintf(w, "%s\t%.2f\t%.0f\t%.1f\t%.1f\t%.2f\t%.2f\t%d\n", s.path, rate, rate*float64(j.size)/1e6,
			meter.Median(r.user), meter.Median(r.system),
			meter.RelativeTo(results[0].rate, r.rate), meter.RelativeTo(results[0].total, r.total), r.peak)
	}
	if j.size == meter.Large && !j.get {
		fmt.Fprintf(w, "MD5, one core\t\t%.0f\n", meter.MD5(make([]byte, meter.Large)))
	}
	return w.Flush()
}
