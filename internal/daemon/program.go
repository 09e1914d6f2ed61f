// Package daemon runs a server program: it handles the command line, configuration, log,
// signals, an orderly stop within a time limit and the exit code, and serves the web pages
// that every server has. A main function only describes its server.
package daemon

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"time"

	"github.com/rs/zerolog"
	"go.opentelemetry.io/otel/trace"
	"golang.org/x/sys/unix"

	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/memory"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/internal/version"
)

// Exit codes, as in Ozone.
const (
	ExitOK      = 0
	ExitFailure = 255 // the program failed
	ExitUsage   = 2   // the command line is wrong
)

// exitUnhealthy is the exit code that container engines expect from a failed health check.
const exitUnhealthy = 1

// Program is a server binary.
type Program struct {
	// Name is the command's name: "om".
	Name string
	// About is one line of help.
	About string
	// HTTPKey is the configuration key of the address that serves /readyz.
	HTTPKey string
	// HTTPKeyOf returns that key if it depends on the configuration; nil: HTTPKey.
	HTTPKeyOf func(*conf.Config) (string, error)
	// Diskless says that requests never wait for a local disk, so that SpareProcs would only wake threads in vain.
	Diskless bool
	// MemoryShare returns this process's part of a budget that it shares with its parent; nil: the budget is its own.
	MemoryShare func(memory.Budget) memory.Budget
	// Role says which settings the program uses.
	Role conf.Role
	// InheritsSettings says that the settings come from a parent process, which has already checked them.
	InheritsSettings bool
	// Open starts the server and returns when it listens. The server may become ready later; see
	// /readyz. ctx ends when the process gets a signal to stop. traces is nil without a
	// collector.
	Open func(ctx context.Context, c *conf.Config, traces trace.TracerProvider, log zerolog.Logger) (Service, error)
}

// Main runs p with the arguments and environment of the process until SIGINT or
// SIGTERM, and returns the exit code. A second signal ends the process at once.
func (p Program) Main() int {
	if !p.Diskless {
		SpareProcs()
	}
	ctx, stop := signal.NotifyContext(context.Background(), unix.SIGINT, unix.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop) // the next signal kills the process
	return p.Run(ctx, os.Args[1:], os.Environ(), os.Stdout, os.Stderr)
}

// Run is like Main, with explicit arguments, environment and output. After ctx is done or the
// server fails it closes the server and returns, within mini.stop.timeout.
func (p Program) Run(ctx context.Context, args, environ []string, out, errout io.Writer) int {
	opts, code := p.parse(args, out, errout)
	if code != keepRunning {
		return code
	}
	sources := conf.Options{File: opts.conf, Defines: opts.defines, Environ: environ}
	if !opts.health && !p.InheritsSettings {
		sources.IsServer = true
		sources.Role = p.Role
	}
	c, err := conf.Load(sources)
	if err != nil {
		fmt.Fprintf(errout, "%s: %v\n", p.Name, err)
		return ExitFailure
	}
	if opts.health {
		if err := p.probe(ctx, c, opts.watch); err != nil {
			fmt.Fprintln(errout, err)
			return exitUnhealthy
		}
		return ExitOK
	}
	if opts.level != "" {
		if err := c.Set("mini.log.level", opts.level, "command line --log-level"); err != nil {
			fmt.Fprintf(errout, "%s: %q is not a log level\n", p.Name, opts.level)
			return ExitUsage
		}
	}
	log := NewLogger(errout, p.Name, LogLevel(c))
	if err := p.serve(ctx, c, log); err != nil {
		log.Error().Err(ExplainPermission(err)).Msg("ended")
		return ExitFailure
	}
	log.Info().Msg("stopped")
	return ExitOK
}

// probe implements the healthcheck command: it returns an error unless the running server is ready. With a positive
// watchPeriod, it keeps checking for up to that long. Otherwise it checks once.
func (p Program) probe(ctx context.Context, config *conf.Config, watchPeriod time.Duration) error {
	addressSetting, err := p.httpKey(config)
	if err != nil {
		return err
	}
	addr := config.Dial(addressSetting) // only looks up the address, without connecting
	if watchPeriod > 0 {
		return Watch(ctx, addr, watchPeriod)
	}
	return Probe(ctx, addr)
}

func (p Program) httpKey(c *conf.Config) (string, error) {
	if p.HTTPKeyOf != nil {
		return p.HTTPKeyOf(c)
	}
	return p.HTTPKey, nil
}

// serve runs the server within its memory budget, until ctx ends or the server fails.
func (p Program) serve(ctx context.Context, config *conf.Config, log zerolog.Logger) error {
	p.logStartup(config, log)

	process := p.memory(config)
	logShortage := func(message string) { log.Error().Msg(message) }
	stopLimiting := ticks.Go(ctx, func(ctx context.Context) { process.Limit(ctx, logShortage) })
	defer stopLimiting()

	// A shortage of memory is also reported to om. That takes the server's connection, so open hands the server over.
	opened := make(chan Reporter, 1)
	stopReporting := ticks.Go(ctx, func(ctx context.Context) { p.reportShortageOnceOpen(ctx, config, process, opened) })
	defer stopReporting()

	open := func(ctx context.Context, traces trace.TracerProvider) (Service, error) {
		server, err := p.Open(ctx, config, traces, log)
		if err != nil {
			return server, err
		}
		if reporter, canReport := server.(Reporter); canReport {
			opened <- reporter
		}
		return server, nil
	}
	return Serve(ctx, p.Name, config, log, open)
}

// logStartup writes the first lines of a server's log: any warnings about the configuration, and the version.
func (p Program) logStartup(config *conf.Config, log zerolog.Logger) {
	if !p.InheritsSettings {
		warnings := config.Warnings()
		warnings = append(warnings, config.WithoutEffect(nil /* no server-specific rules */)...)
		for _, warning := range warnings {
			log.Warn().Msg(warning)
		}
	}

	build := version.Get()
	log.Info().Str("version", build.Version).Str("revision", build.Revision).Str("go", build.Go).
		Int("pid", os.Getpid()).Msg("starting")
}

// reportShortageOnceOpen waits for the running server to arrive on opened. From then until ctx ends, it uses that
// server to tell om whether the process is short of memory.
func (p Program) reportShortageOnceOpen(ctx context.Context, config *conf.Config, process *memory.Process,
	opened <-chan Reporter) {
	select {
	case server := <-opened:
		reportShortage(ctx, server, p.title(config), process.Shortage)
	case <-ctx.Done():
	}
}

// title returns the name of this server for the store's status, such as "om on host1 (0.0.0.0:9874)". The HTTP address
// tells independent servers on one host apart. It is left out for a child process of another server.
func (p Program) title(config *conf.Config) string {
	host, _ := os.Hostname()               // "" is good enough
	isChildProcess := p.MemoryShare != nil // only a child shares its memory budget
	if addressKey, err := p.httpKey(config); err == nil && !isChildProcess {
		host += " (" + config.String(addressKey) + ")"
	}
	return p.Name + " on " + host
}

// memory returns the memory limits of this process: the budget that the operator has configured, the share of it that
// this process may use, and the least budget that is accepted without a warning.
func (p Program) memory(config *conf.Config) *memory.Process {
	budget := memory.FromConf(config)
	runsAlone := p.MemoryShare == nil
	if runsAlone {
		return &memory.Process{Budget: budget, Share: budget, Least: memory.LeastForServer}
	}
	// This is a child process, such as the om of "ozone server", and shares one budget with its parent. Least stays
	// unset, because the parent already warns about a budget that is too small.
	return &memory.Process{Budget: budget, Share: p.MemoryShare(budget)}
}

// options are the flags of the command line.
type options struct {
	conf    string
	level   string
	defines []string
	health  bool
	watch   time.Duration
}

// keepRunning is what parse returns instead of an exit code if the program has work to do.
const keepRunning = -1

// parse parses the command line. code is the exit code if there is nothing left to do, else keepRunning.
func (p Program) parse(args []string, out, errout io.Writer) (o options, code int) {
	if len(args) > 0 && args[0] == "healthcheck" {
		o.health = true
		args = args[1:]
	}
	fs := flag.NewFlagSet(p.Name, flag.ContinueOnError)
	fs.SetOutput(io.Discard)
	showVersion := fs.Bool("version", false, "print the version and exit")
	fs.StringVar(&o.conf, "conf", "", "configuration `path`: ozone-site.xml or its directory (default $OZONE_CONF_DIR)")
	fs.StringVar(&o.level, "log-level", "", "least severe `level` to log: trace, debug, info, warn, error")
	if o.health {
		const usage = "if the server was ready at the last check too, watch it for this `time`"
		fs.Func("watch", usage, func(text string) (err error) {
			o.watch, err = conf.ParseDuration(text)
			return err
		})
	}
	fs.Func("D", "set a configuration key, as `key=value`; may be repeated", func(s string) error {
		if key, _, ok := strings.Cut(s, "="); !ok || key == "" {
			return errors.New("want key=value")
		}
		o.defines = append(o.defines, s)
		return nil
	})
	err := fs.Parse(args)
	if err == nil && fs.NArg() > 0 {
		err = fmt.Errorf("unexpected argument %q", fs.Arg(0))
	}
	switch {
	case errors.Is(err, flag.ErrHelp):
		p.usage(fs, out)
		return o, ExitOK
	case err != nil:
		fmt.Fprintf(errout, "%s: %v\n", p.Name, err)
		p.usage(fs, errout)
		return o, ExitUsage
	case *showVersion:
		fmt.Fprintln(out, p.Name, version.Get())
		return o, ExitOK
	}
	return o, keepRunning
}

func (p Program) usage(fs *flag.FlagSet, w io.Writer) {
	fmt.Fprintf(w, "%s: %s\n\nUsage:\n  %s [flags]              run until SIGINT or SIGTERM\n"+
		"  %s healthcheck [flags]  ask the running one whether it is ready: exit code 0 or 1\n\nFlags:\n",
		p.Name, p.About, p.Name, p.Name)
	fs.SetOutput(w)
	fs.PrintDefaults()
}
