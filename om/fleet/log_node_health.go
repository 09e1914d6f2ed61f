package fleet

import (
	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Watch logs and counts changes of datanodes that matter to administrators: health, failed
// disks and operational state. It reports each change once. The leader makes one per term.
type Watch struct {
	log   zerolog.Logger
	count func(event string)
	nodes map[string]*watchedNode
}

type watchedNode struct {
	health  Health
	opState ompb.NodeState
	failed  map[string]bool // disks by path
}

func NewWatch(log zerolog.Logger, count func(event string)) *Watch {
	return &Watch{log: log, count: count, nodes: map[string]*watchedNode{}}
}

// Update compares all registered datanodes with their state at the last call.
func (w *Watch) Update(nodes *Registry, view *View) {
	for _, n := range nodes.All() {
		w.observe(view.Status(n.Node.Id), n.State())
	}
}

// observe logs what has changed about one datanode since the last call.
func (w *Watch) observe(now Status, opState ompb.NodeState) {
	was := w.nodes[now.ID]
	if was == nil {
		was = &watchedNode{health: Healthy, opState: opState, failed: map[string]bool{}}
		w.nodes[now.ID] = was
	}
	// After an election, each datanode looks stale until its first heartbeat reaches the new leader. That is not logged
	// as a change, unless the silence lasts until the datanode is declared dead.
	isHealthKnown := !now.Seen.IsZero() || now.Health == Dead
	if isHealthKnown && now.Health != was.health {
		was.health = now.Health
		w.healthChanged(now)
	}
	if opState != was.opState {
		was.opState = opState
		w.opStateChanged(now, opState)
	}
	for _, d := range now.Disks {
		switch {
		case d.Failed && !was.failed[d.Path]:
			was.failed[d.Path] = true
			w.event("disk_failed", w.log.Error().Str("reason", d.Reason), now).Str("disk", d.Path).
				Msg("disk of a datanode has failed")
		case !d.Failed && was.failed[d.Path]:
			delete(was.failed, d.Path)
			w.event("disk_recovered", w.log.Info(), now).Str("disk", d.Path).Msg("disk of a datanode works again")
		}
	}
}

// healthChanged logs the new health of a datanode. Even a dead datanode is logged at level Info, because package
// problems already logs a single warning for all datanodes that are down.
func (w *Watch) healthChanged(now Status) {
	switch now.Health {
	case Stale:
		w.event("stale", w.log.Info(), now).Time("last_heartbeat", now.Seen).
			Msg("datanode is stale: it sends no heartbeats and gets no new blocks")
	case Dead:
		w.event("dead", w.log.Info(), now).Time("last_heartbeat", now.Seen).
			Msg("datanode is dead: its containers are copied to other datanodes")
	default:
		w.event("healthy", w.log.Info(), now).Msg("datanode is healthy again")
	}
}

func (w *Watch) opStateChanged(now Status, opState ompb.NodeState) {
	switch opState {
	case ompb.Decommissioned:
		w.event("decommissioned", w.log.Info(), now).Msg("decommissioning has finished: the datanode can be shut down")
	case ompb.InMaintenance:
		w.event("in_maintenance", w.log.Info(), now).Msg("the datanode is in maintenance: it can be stopped")
	default:
		w.log.Info().EmbedObject(now).Str("state", string(opState)).Msg("operational state of a datanode has changed")
	}
}

// event counts an event and begins its log line.
func (w *Watch) event(name string, e *zerolog.Event, now Status) *zerolog.Event {
	w.count(name)
	return e.EmbedObject(now)
}

// MarshalZerologObject names the datanode in a line of the log: by its id for commands, and by its host and its folders
// for people.
func (s Status) MarshalZerologObject(e *zerolog.Event) {
	var paths []string
	for _, d := range s.Disks {
		paths = append(paths, d.Path)
	}
	e.Str("node", s.ID).Str("host", s.Node.GetHost()).Strs("disks", paths)
}
