// Package freon provides the commands of "ozone freon", which generate load. Their names are Ozone's. Each
// generator is a load.Task, which load.Run repeats.
package freon

import (
	"cmp"
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/freon/load"
)

// NewCommand returns "ozone freon".
func NewCommand(s *cli.Session) *cobra.Command {
	return cli.NewGroup("freon", "Generate load and measure it",
		`Generate load and measure it. A generator repeats one operation from several threads and
reports the latencies.

  ozone freon ockg -n 10000 -t 32 -s 4KB             keys through the metadata server and datanodes
  ozone freon s3kg -n 10000 -t 32 --size 4096        keys through the S3 gateway
  ozone freon ommg --operation CREATE_KEY -n 10000   only the metadata server
  ozone freon ockg -n 1000 -p run1 && ozone freon ockv -n 1000 -p run1   write, then verify`,
		newKeyWriterCommand(s), newKeyVerifierCommand(s), newKeyRemoverCommand(s), newMetadataLoadCommand(s),
		newS3BucketLoadCommand(s), newS3KeyLoadCommand(s), newRandomKeysCommand(s))
}

// run runs a generator, prints the report and returns the first failure.
func (o *loadOptions) run(ctx context.Context, s *cli.Session, name string, task load.Task) error {
	report := measure(ctx, s, o.Options, name, task)
	return cmp.Or(report.Print(s.Out), report.Err)
}

// measure runs a generator with a progress bar.
func measure(ctx context.Context, s *cli.Session, o load.Options, name string, task load.Task) load.Report {
	var bar cli.Progress
	if o.Duration > 0 {
		bar = cli.NewTimer(s.Err, o.Duration, name)
		o.Progress = func(_ int64, elapsed time.Duration) { bar.Set(min(elapsed, o.Duration).Milliseconds()) }
	} else {
		bar = cli.NewCounter(s.Err, o.Tests, name)
		o.Progress = func(done int64, _ time.Duration) { bar.Set(done) }
	}
	defer bar.Close()
	return load.Run(ctx, o, name, task)
}
