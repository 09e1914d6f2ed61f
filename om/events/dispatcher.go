package events

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/problems"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/notification"
	"github.com/mini-ozone/mini-ozone/internal/security/authorities"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	batchSize     = 100              // events that are read and removed at a time
	queuedTests   = 16               // test events that can wait for one target
	forgetTimeout = 30 * time.Second // for the metadata to remove delivered events
)

// Dispatcher delivers events to the configured targets while this om leads. An event is a
// row in om's event table. The leader sends it and then removes the row, so after a
// crash the next leader sends it again. Every event is delivered at least once, and the
// events of one target arrive in the order of the changes. Targets do not wait for each
// other, and writers do not wait for targets.
type Dispatcher struct {
	cfg     Config
	log     zerolog.Logger
	metrics *metrics
	senders map[string]*sender // by name of the target

	Recent     Recent
	Deliveries problems.Deliveries
}

// New opens the configured targets. Nothing is sent before Run.
func New(cfg Config, log zerolog.Logger, registry prometheus.Registerer) (*Dispatcher, error) {
	trusted, err := authorities.Load(cfg.AuthoritiesDir)
	if err != nil {
		return nil, err
	}
	targets, err := Open(cfg.Targets, trusted)
	if err != nil {
		return nil, err
	}
	d := &Dispatcher{cfg: cfg, log: log, metrics: newMetrics(registry), senders: map[string]*sender{}}
	for name, t := range targets {
		d.senders[name] = &sender{Dispatcher: d, name: name, target: t, tests: make(chan []byte, queuedTests),
			backoff: ticks.Backoff{First: minRetryDelay, Longest: maxRetryDelay}}
	}
	return d, nil
}

// Run delivers events until ctx ends, and closes the targets.
func (d *Dispatcher) Run(ctx context.Context, node *raftnode.Node) {
	var wg sync.WaitGroup
	for _, s := range d.senders {
		wg.Go(func() { s.run(ctx, node) })
	}
	wg.Wait()
}

// Notes returns a note for the status about each NATS target whose last events no stream has acknowledged.
func (d *Dispatcher) Notes() (notes []*ompb.Note) {
	for _, name := range slices.Sorted(maps.Keys(d.senders)) {
		target, isNATS := d.senders[name].target.publisher.(*natsTarget)
		if !isNATS {
			continue
		}
		if why := target.whyUnacknowledged.Load(); why != nil {
			text := fmt.Sprintf("No stream acknowledges the events of %s, because %s. NATS subscribers miss the "+
				"events that are sent while they are not connected. To make events wait for a stream, create "+
				"one, and add ?jetstream=true to the target.", titleOf(name), *why)
			notes = append(notes, &ompb.Note{Kind: "events-not-kept", Text: text})
		}
	}
	return notes
}

// SendTests sends a test event to each target in a new notification configuration, as AWS
// does. There is one attempt per target.
func (d *Dispatcher) SendTests(req *ompb.Request) {
	sent := map[string]bool{}
	for _, r := range rulesIn(req) {
		name := notification.Target(r.Arn)
		s := d.senders[name]
		if sent[name] || s == nil {
			continue
		}
		sent[name] = true
		select {
		case s.tests <- TestEvent(req.GetSetBucket().GetRef().GetBucket(), req.RequestId, time.Now()):
		default: // the queue is full, and the request must not wait for a target
		}
	}
}

// rulesIn returns the notification rules that req sets, none if it changes something else.
func rulesIn(req *ompb.Request) []*notification.Rule {
	d := req.GetSetBucket().GetDocument()
	if d.GetKind() != "notification" {
		return nil
	}
	c, err := notification.Decode(d.GetContent())
	if err != nil { // the state machine refuses it
		return nil
	}
	return c.Targets
}

// forget removes events from om's table. Events that are no longer there are ignored.
func forget(ctx context.Context, node *raftnode.Node, events []*ompb.EventInfo) error {
	ctx, cancel := context.WithTimeout(ctx, forgetTimeout)
	defer cancel()
	for some := range slices.Chunk(events, state.MaxForget) {
		op := &ompb.ForgetEvents{}
		for _, e := range some {
			op.Events = append(op.Events, &ompb.EventInfo{Target: e.Target, Index: e.Index, Ordinal: e.Ordinal})
		}
		if _, err := node.Change(ctx, ompb.New(op)); err != nil {
			return err
		}
	}
	return nil
}

// deliveryTimeout is how long a target may take to accept events.
const deliveryTimeout = 10 * time.Second

// Config of the delivery of events. internal/conf/settings.go describes the settings.
type Config struct {
	Targets      []string      `conf:"mini.om.notification.targets"` // see Open
	Backlog      int           `conf:"mini.om.notification.backlog"`
	Region       string        `conf:"mini.s3g.region"` // in events
	PollInterval time.Duration // between two looks for new events

	AuthoritiesDir string `conf:"mini.tls.authorities.dir"`
}

// DefaultConfig returns the defaults.
func DefaultConfig() Config { return conf.WithDefaults(Config{PollInterval: 100 * time.Millisecond}) }

// titleOf returns the name of a target in the status.
func titleOf(target string) string { return "the notification target " + target }
