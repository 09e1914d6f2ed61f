package s3g

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/daemon"
	"github.com/mini-ozone/mini-ozone/internal/problems"
	"github.com/mini-ozone/mini-ozone/internal/security/adminkey"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/internal/version"
	"github.com/mini-ozone/mini-ozone/internal/webui"
	"github.com/mini-ozone/mini-ozone/s3g/audit"
	"github.com/mini-ozone/mini-ozone/s3g/console"
	"github.com/mini-ozone/mini-ozone/s3g/console/loadchart"
	"github.com/mini-ozone/mini-ozone/s3g/frontend"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/seed"
	"github.com/mini-ozone/mini-ozone/s3g/storage"
)

//go:embed admin.html
var adminHTML string

// Server is a running gateway.
type Server struct {
	cfg              Config
	log              zerolog.Logger
	store            storage.Store
	gateway          *gateway
	front            *frontend.Server
	audit            *audit.Sink  // nil: records go to the log
	admin            *daemon.HTTP // nil without an address
	cancel           context.CancelFunc
	lastProblems     []problems.Found // by the last call of reportProblems; only watch, and then flush, use it
	lastExpiringKeys []problems.Found // likewise, those of access keys
	omListsProblems  bool             // om lists problems of this gateway; only watch uses it
	watcher          sync.WaitGroup

	saturation saturation
	refusals   refusals // only watch uses it

	stopAnnouncing func() // nil until the gateway has started

	regressions atomic.Pointer[[]problems.Found] // see watchRegressions
}

// Open starts a gateway for store: the S3 listeners, the admin pages and the background tasks. Close stops them.
// startCtx limits only the start.
func Open(startCtx context.Context, cfg Config, store storage.Store, log zerolog.Logger) (*Server, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	for _, bucket := range cfg.InitialBuckets {
		err := bucket.CreateIfMissing(startCtx, store, cfg.ObjectOwnership) // the client limits the time
		if err != nil {
			return nil, fmt.Errorf("s3g: %w", err)
		}
	}
	registry := prometheus.NewRegistry()
	metrics := newMetrics(registry)
	ctx, cancel := context.WithCancel(context.Background())
	s := &Server{cfg: cfg, log: log, store: store, cancel: cancel}
	s.omListsProblems = true // om may still list problems of the previous process at this address

	err := s.setUpGateway(ctx, registry, metrics)
	if err != nil {
		cancel()
		return nil, err
	}

	if err = s.loadSeed(startCtx); err == nil {
		s.front, err = frontend.Open(cfg.Config, s.gateway.admission, s.gateway, metrics.countShed, log)
	}
	if err != nil {
		// Close needs s.front, so it cannot be used yet. Only the logs have to be stopped and flushed.
		cancel()
		return nil, errors.Join(err, s.flush())
	}
	metrics.registerFrontendGauges(registry, s.front)
	registry.MustRegister(prometheus.CollectorFunc(s.gateway.collectQueues))

	if s.admin, err = daemon.ListenHTTP(cfg.Network, cfg.AdminAddress, s.adminMux(registry), log); err != nil {
		return nil, errors.Join(fmt.Errorf("s3g: %w", err), s.Close())
	}

	s.gateway.health.check(ctx, store) // if the store responds, the gateway is ready as soon as Open returns
	s.startBackgroundTasks(ctx)
	log.Info().Str("s3", s.HTTPAddr()).Str("s3_tls", s.HTTPSAddr()).Str("admin", s.AdminAddr()).
		Str("console", s.ConsoleAddr()).Bool("secure", cfg.Secure).Msg("s3g started")
	if !cfg.Secure {
		log.Warn().Msg(daemon.OpenModeWarning)
	}
	return s, nil
}

// setUpGateway creates s.gateway, the handler of S3 requests, with its audit log, health state, load charts and access
// logs. If it fails, it leaves nothing running.
func (s *Server) setUpGateway(ctx context.Context, registry *prometheus.Registry, metrics *metrics) (err error) {
	if s.gateway, err = newGateway(s.cfg, s.store, metrics, s.log); err != nil {
		return err
	}

	if s.audit, err = audit.Open(s.cfg.Audit, s.log); err != nil {
		return fmt.Errorf("s3g: %w", err)
	}
	if s.audit != nil { // the audit log has a destination of its own
		s.gateway.auditLog = zerolog.New(s.audit).With().Timestamp().Logger()
		s.watcher.Go(func() { s.audit.Run(ctx) })
	}

	s.gateway.health = startingHealth()
	// The console's load charts do not count the two operations with which the console fetches its figures.
	s.gateway.consoleAPI.Load = loadchart.New(registry, "GetClusterStatus", "DescribeBuckets")
	s.gateway.accessLogs.Enable(s.cfg.LogInterval, s.cfg.Memory.AccessLogs(), metrics.unlogged.Add, s.log)
	return nil
}

// loadSeed fills the store from the seed folder. No client can ask this gateway yet, so none sees a part of the seed.
func (s *Server) loadSeed(ctx context.Context) error {
	if s.cfg.Seed.IsEmpty() {
		return nil
	}
	s.log.Info().Msg("S3 starts when the metadata server has answered and the seed is loaded")
	s.gateway.health.awaitStart(ctx, s.store) // separate servers start in any order
	files, err := s.cfg.Seed.Load(ctx, seed.Target{
		Store: s.gateway.store, Encryption: s.gateway.encryption, ObjectOwnership: s.cfg.ObjectOwnership,
	})
	if err == nil {
		s.log.Info().Int("new_files", files).Msg("the seed is loaded")
	}
	return err
}

// startBackgroundTasks starts the goroutines that do the server's periodic work until ctx ends.
func (s *Server) startBackgroundTasks(ctx context.Context) {
	s.watcher.Go(func() { s.watch(ctx) })
	s.watcher.Go(func() { s.watchSignIn(ctx) })
	s.watcher.Go(func() { s.watchRegressions(ctx) })
	s.watcher.Go(func() { s.gateway.accessLogs.Run(ctx) })
	if !s.cfg.WithoutReplication {
		s.watcher.Go(func() { s.gateway.replication.Run(ctx) })
	}
	s.watcher.Go(func() { s.gateway.encryption.Watch(ctx) })

	// The announcements tell om that the gateway takes requests, so Close stops them ahead of the other tasks.
	s.stopAnnouncing = ticks.Go(ctx, s.announce)
}

// Handler returns a gateway without listeners, for tests and for embedding in another server.
// That server must itself disconnect clients that do not read their responses. Buckets have no access
// logs.
func Handler(cfg Config, store storage.Store, log zerolog.Logger) (http.Handler, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	return newGateway(cfg, store, newMetrics(prometheus.NewRegistry()), log)
}

// HTTPAddr returns the address of S3, "" without a listener.
func (s *Server) HTTPAddr() string { return s.front.HTTPAddr() }

// HTTPSAddr returns the address of S3 over TLS, "" without a listener.
func (s *Server) HTTPSAddr() string { return s.front.HTTPSAddr() }

// ConsoleAddr returns the additional address for browsers, "" without a listener.
func (s *Server) ConsoleAddr() string { return s.front.ConsoleAddr() }

// AdminAddr returns the address of the admin pages, "" without a listener.
func (s *Server) AdminAddr() string { return s.admin.Addr() }

// adminMux returns the handler of the admin port: a start page, health checks, metrics and the configuration.
func (s *Server) adminMux(reg *prometheus.Registry) http.Handler {
	mux := daemon.DebugMux(daemon.DebugOptions{
		Ready: s.ready, Registry: reg, Conf: s.cfg.WriteSettingsXML, Pprof: s.cfg.Pprof, Secure: s.cfg.Secure,
	})
	page := webui.NewPage(adminHTML)
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, r *http.Request) {
		notReady := ""
		if err := s.ready(); err != nil {
			notReady = err.Error()
		}
		page.Write(w, map[string]any{
			"HTTP": s.HTTPAddr(), "HTTPS": s.HTTPSAddr(), "Console": s.consoleURL(r.Host), "NotReady": notReady,
			"Secure": s.cfg.Secure, "Region": s.cfg.Region, "Domains": s.cfg.Domains, "Version": version.Get().Version,
		})
	})
	return daemon.Guard(mux, daemon.Access{
		Secure: s.cfg.Secure, Token: adminkey.PagesToken(s.cfg.AdminKey),
		PublicMetrics: s.cfg.PublicWebMetrics, Hosts: slices.Concat(s.cfg.WebHosts, s.cfg.Domains),
	})
}

// consoleURL returns the URL of the web console for a browser that reaches this server at host, "" without
// a console.
func (s *Server) consoleURL(host string) string {
	scheme := "http"
	address := s.HTTPAddr()
	if s.HTTPSAddr() != "" {
		scheme = "https"
		address = s.HTTPSAddr()
	}
	_, port, err := net.SplitHostPort(address)
	if err != nil || !s.cfg.Console {
		return ""
	}
	return scheme + "://" + net.JoinHostPort(request.Hostname(host), port) + console.Path
}

// ready returns why the gateway cannot serve requests, nil if it can.
func (s *Server) ready() error { return s.gateway.health.state().err }

// Intervals of the regular checks.
const (
	probeEvery   = 2 * time.Second
	probeTimeout = 2 * time.Second
	saveEvery    = 5 * time.Minute // the last use of access keys

	lastLogTimeout = 10 * time.Second // to store the access logs of buckets at the end
)

// watch runs the server's periodic housekeeping until ctx ends. Above all, it checks the gateway's health, and keeps om
// informed of the gateway's problems.
func (s *Server) watch(ctx context.Context) {
	probeTick := time.Tick(probeEvery)
	reportTick := time.Tick(reportEvery)
	resendTick := time.Tick(repeatEvery)
	chartTick := time.Tick(loadchart.Step)
	saveTick := time.Tick(saveEvery)

	s.gateway.health.awaitStart(ctx, s.store)
	s.reportProblems(ctx)
	for {
		// This warns only once about each expiring certificate, so it needs no ticker of its own.
		s.front.CheckCertificates()
		select {
		case <-ctx.Done():
			return
		case now := <-probeTick:
			s.runFrequentChecks(ctx, now)
		case <-reportTick:
			s.reportProblems(ctx)
		case <-resendTick:
			// While there are problems, make the same report every few seconds instead of every few minutes. om forgets
			// all reports when its leader changes.
			if s.hasProblemsToResend() {
				s.reportProblems(ctx)
			}
		case <-chartTick:
			s.gateway.chartLoad()
		case <-saveTick:
			s.saveAccessKeyUses(ctx)
		}
	}
}

// runFrequentChecks checks whether the store responds, logs how many log lines the rate limits have suppressed, and
// tells om if the gateway's problems have changed.
func (s *Server) runFrequentChecks(ctx context.Context, now time.Time) {
	s.gateway.health.check(ctx, s.store)
	s.gateway.denialLogLimit.Report(now, s.log)
	s.gateway.strangerLogLimit.Report(now, s.log)
	s.gateway.failureLogLimit.Report(now, s.log)
	if s.problemsChanged(ctx, now) {
		s.reportProblems(ctx)
	}
}

// hasProblemsToResend reports whether the last search has found problems, or om still lists earlier problems that a new
// report must withdraw.
func (s *Server) hasProblemsToResend() bool {
	hasProblems := len(s.lastProblems) > 0 || len(s.lastExpiringKeys) > 0
	return hasProblems || s.omListsProblems
}

// DrainTimeout implements daemon.Drainer.
func (s *Server) DrainTimeout() time.Duration { return s.cfg.DrainTimeout }

// Close stops accepting requests, waits up to DrainTimeout for those in progress, and stops
// everything that the gateway started.
func (s *Server) Close() error {
	if s.stopAnnouncing != nil {
		s.stopAnnouncing()
	}
	// Endless responses end first, or draining would always take the whole DrainTimeout.
	s.gateway.buckets.StopListening()
	s.gateway.minIO.EndStreams()
	err := s.front.Close()
	s.cancel()
	err = errors.Join(err, s.admin.Close())
	return errors.Join(err, s.flush())
}

// flush is the last step of a shutdown. It waits for the background tasks, which must have been cancelled, and saves
// what is still only in memory: access logs, the last uses of access keys, and audit records.
func (s *Server) flush() error {
	s.watcher.Wait()

	ctx, cancel := context.WithTimeout(context.Background(), lastLogTimeout)
	defer cancel()
	s.gateway.accessLogs.Flush(ctx)
	s.saveAccessKeyUses(ctx)

	// om files problems such as "HTTPS no longer works" under the gateway's address. The gateway may come back on
	// another port, so this is its last chance to remove them from the cluster's status.
	s.withdrawRegressions(ctx)

	if s.audit == nil { // audit records go to the ordinary log
		return nil
	}
	return s.audit.Close(ctx)
}

func (s *Server) saveAccessKeyUses(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	if err := s.gateway.access.IAM.SaveUses(ctx); err != nil {
		s.log.Info().Err(err).Msg("the last use of access keys is not stored yet")
	}
}
