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
	"github.com/mini-ozone/mini-ozone/s3g/storage"
)

//go:embed admin.html
var adminHTML string

// Server is a running gateway.
type Server struct {
	cfg             Config
	log             zerolog.Logger
	store           storage.Store
	gateway         *gateway
	front           *frontend.Server
	audit           *audit.Sink  // nil: records go to the log
	admin           *daemon.HTTP // nil without an address
	cancel          context.CancelFunc
	found           []problems.Found // by the last call of reportProblems; only watch, and then flush, use it
	expiring        []problems.Found // likewise, those of access keys
	omListsProblems bool             // om lists problems of this gateway; only watch uses it
	watcher         sync.WaitGroup

	saturation saturation
	refusals   refusals // only watch uses it

	stopAnnouncing func() // nil until the gateway has started

	losses atomic.Pointer[[]problems.Found] // see watchLosses
}

// Open starts the S3 listeners, the admin pages and the regular checks over any store. Close stops them. Start adds
// the backup.
func Open(cfg Config, store storage.Store, log zerolog.Logger) (*Server, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	reg := prometheus.NewRegistry()
	m := newMetrics(reg)
	ctx, cancel := context.WithCancel(context.Background())
	s := &Server{cfg: cfg, log: log, store: store, cancel: cancel}
	s.omListsProblems = true // om may still list problems of the previous process at this address
	var err error
	if s.gateway, err = newGateway(cfg, store, m, log); err != nil {
		cancel()
		return nil, err
	}
	if s.audit, err = audit.Open(cfg.Audit, log); err != nil {
		cancel()
		return nil, fmt.Errorf("s3g: %w", err)
	}
	if s.audit != nil {
		s.gateway.auditLog = zerolog.New(s.audit).With().Timestamp().Logger()
		s.watcher.Go(func() { s.audit.Run(ctx) })
	}
	s.gateway.health = startingHealth()
	// The console's load charts do not count the two operations with which the console fetches its figures.
	s.gateway.consoleAPI.Load = loadchart.New(reg, "GetClusterStatus", "DescribeBuckets")
	s.gateway.accessLogs.Enable(cfg.LogInterval, cfg.Memory.AccessLogs(), m.unlogged.Add, log)
	if s.front, err = frontend.Open(cfg.Config, s.gateway.admission, s.gateway, m.countShed, log); err != nil {
		cancel()
		return nil, errors.Join(err, s.flush())
	}
	m.observe(reg, s.front)
	reg.MustRegister(prometheus.CollectorFunc(s.gateway.collectQueues))
	if s.admin, err = daemon.ListenHTTP(cfg.Network, cfg.AdminAddress, s.adminMux(reg), log); err != nil {
		return nil, errors.Join(fmt.Errorf("s3g: %w", err), s.Close())
	}
	s.gateway.health.check(ctx, store) // so that a store that responds is ready on return
	s.watcher.Go(func() { s.watch(ctx) })
	s.watcher.Go(func() { s.watchSignIn(ctx) })
	s.watcher.Go(func() { s.watchLosses(ctx) })
	s.watcher.Go(func() { s.gateway.accessLogs.Run(ctx) })
	if !cfg.WithoutReplication {
		s.watcher.Go(func() { s.gateway.replication.Run(ctx) })
	}
	s.watcher.Go(func() { s.gateway.encryption.Watch(ctx) })
	s.stopAnnouncing = ticks.Go(ctx, s.announce)
	log.Info().Str("s3", s.HTTPAddr()).Str("s3_tls", s.HTTPSAddr()).Str("admin", s.AdminAddr()).
		Str("console", s.ConsoleAddr()).Bool("secure", cfg.Secure).Msg("s3g started")
	s.warnOpen()
	return s, nil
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
	mux := daemon.DebugMux(daemon.DebugOptions{Ready: s.ready, Registry: reg, Conf: s.cfg.Conf, Pprof: s.cfg.Pprof,
		Secure: s.cfg.Secure})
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
	warnEvery    = time.Hour
	saveEvery    = 5 * time.Minute // the last use of access keys

	lastLogTimeout = 10 * time.Second // to store the access logs of buckets at the end
)

// watch does the regular work of the server. It checks whether the store responds (for the readiness probe), and
// whether the TLS certificate expires. It records the load for the console, and reports problems to
// om. It logs how many log lines were omitted and, every hour, that the gateway is in open mode.
func (s *Server) watch(ctx context.Context) {
	probe := time.Tick(probeEvery)
	report := time.Tick(reportEvery)
	warn := time.Tick(warnEvery)
	chart := time.Tick(loadchart.Step)
	save := time.Tick(saveEvery)
	repeat := time.Tick(repeatEvery)
	s.gateway.health.awaitStart(ctx, s.store)
	s.reportProblems(ctx)
	for {
		s.front.CheckCertificates()
		select {
		case <-ctx.Done():
			return
		case now := <-probe:
			s.gateway.health.check(ctx, s.store)
			s.gateway.denialLogLimit.Report(now, s.log)
			s.gateway.strangerLogLimit.Report(now, s.log)
			if s.problemsChanged(ctx, now) {
				s.reportProblems(ctx)
			}
		case <-chart:
			s.gateway.chartLoad()
		case <-report:
			s.reportProblems(ctx)
		case <-repeat: // a new leader of om does not know the earlier reports
			if s.omListsProblems || len(s.found)+len(s.expiring) > 0 {
				s.reportProblems(ctx)
			}
		case <-save:
			s.saveUses(ctx) // when each access key was last used
		case <-warn:
			s.warnOpen()
		}
	}
}

func (s *Server) warnOpen() {
	if !s.cfg.Secure {
		s.log.Warn().Msg("authentication is off (open mode): any access key has full access")
	}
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

// flush waits for the background work, which has been cancelled, and stores what it has collected.
func (s *Server) flush() error {
	s.watcher.Wait()
	ctx, cancel := context.WithTimeout(context.Background(), lastLogTimeout)
	defer cancel()
	s.gateway.accessLogs.Flush(ctx)
	s.saveUses(ctx) // when each access key was last used
	// Problems such as "HTTPS no longer works" are reported to om under this gateway's address. They are withdrawn
	// now, because the next start may have another port, and could then not withdraw them.
	s.withdrawLosses(ctx)
	if s.audit == nil {
		return nil
	}
	return s.audit.Close(ctx)
}

func (s *Server) saveUses(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	if err := s.gateway.access.IAM.SaveUses(ctx); err != nil {
		s.log.Info().Err(err).Msg("the last use of access keys is not stored yet")
	}
}
