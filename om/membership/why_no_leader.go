package membership

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
)

// outageAfter is how long there must be no leader until this counts as an outage. Elections are faster.
const outageAfter = 3 * time.Second

// watchLeader checks periodically whether the oms have a leader. While they have none, it keeps an explanation up to
// date. It logs the start and the end of each outage.
func (m *Member) watchLeader() {
	lastSawLeader := time.Now()
	for range ticks.Every(m.ctx, memberTick) {
		if hasLeader(m.node) {
			lastSawLeader = time.Now()
			m.noLeader.Store(nil)
			if m.outage.Swap(nil) != nil {
				m.log.Info().Msg("the metadata servers have a leader again")
			}
			continue
		}
		why := m.explainOutage()
		// Clients get the reason at once (noLeader). It becomes an outage, which is logged once, only if it lasts
		// longer than an election.
		m.noLeader.Store(&why)
		if time.Since(lastSawLeader) < outageAfter {
			continue
		}
		isNewOutage := m.outage.Swap(&why) == nil
		if isNewOutage && m.ctx.Err() == nil { // stay quiet during shutdown
			m.log.Error().Msg("the metadata servers have no leader: " + why)
		}
	}
}

func hasLeader(n *raftnode.Node) bool {
	return slices.ContainsFunc(n.Roles(), func(r raftnode.Role) bool { return r.Leader })
}

// Outage returns why the oms have had no leader for some seconds and what to do, nil if they have one.
func (m *Member) Outage() error {
	if why := m.outage.Load(); why != nil {
		return errors.New(*why)
	}
	return nil
}

// explainOutage returns the most likely reason why there is no leader, with the remedy. The text continues the sentence
// "the metadata servers have no leader: ".
func (m *Member) explainOutage() string {
	// The possible reasons are tried in order of importance.
	if err := m.checkMetadataNotLost(); err != nil {
		return err.Error()
	}
	if reason := explainMissingMajority(m.Standings(m.ctx)); reason != "" {
		return reason
	}
	if err := m.CheckUpToDate(); err != nil { // an outdated om cannot be elected
		return err.Error()
	}
	return "enough of them run, but they have not elected one; /readyz of each metadata server says why"
}

// checkMetadataNotLost returns an error if this om is not merely behind the cluster, but has no metadata at all, not
// even the cluster's id.
func (m *Member) checkMetadataNotLost() error {
	if err := m.CheckUpToDate(); err != nil && m.identity().Cluster == "" {
		return err
	}
	return nil
}

// explainMissingMajority returns what keeps the voters from holding an election, or "" if it finds nothing. A voter
// that refuses this om's connection is always reported. Silent or empty voters are reported only if the rest are no
// majority. The text continues the sentence "the metadata servers have no leader: ".
func explainMissingMajority(oms []Standing) string {
	var silent, empty []string
	voters := 0
	for _, om := range oms {
		if !om.Voter {
			continue
		}
		if om.Refusal != nil {
			return fmt.Sprintf(
				"%s refuses the connection of this metadata server, so they cannot elect one: %v", om.ID, om.Refusal)
		}
		voters++
		if !om.Answers {
			silent = append(silent, om.ID)
		}
		if om.Empty {
			empty = append(empty, om.ID)
		}
	}
	if voters == 0 { // every group has a voter, so this om has not received the list of voters yet
		return "this metadata server has just joined and has not heard from a leader since; " +
			"/readyz of the other metadata servers says why"
	}

	needed := voters/2 + 1
	running := voters - len(silent)
	if len(empty) > 0 && running-len(empty) < needed {
		return fmt.Sprintf("%d of %d metadata servers must have their metadata, but the %s of %s %s empty; start "+
			"them with the old ones, or if those are lost for good, continue with a metadata server that has "+
			"metadata as \"ozone admin om recover --help\" describes", needed, voters,
			english.PluralWord(len(empty), "directory", "directories"), english.WordSeries(empty, "and"),
			english.PluralWord(len(empty), "is", "are"))
	}
	if running < needed {
		return fmt.Sprintf("%d of %d metadata servers must run, but %s %s not answer; start them, "+
			"or if they are lost for good, continue with the others as \"ozone admin om recover --help\" describes",
			needed, voters, english.WordSeries(silent, "and"), english.PluralWord(len(silent), "does", "do"))
	}
	return ""
}

// ExplainNoLeader adds the reason to a NotLeader error if it names no leader.
func (m *Member) ExplainNoLeader(err error) error {
	var e *ozerr.Error
	why := m.noLeader.Load()
	if why == nil || !errors.As(err, &e) {
		return err
	}
	namesLeader := e.Detail != ""
	if e.Code != ozerr.NotLeader || namesLeader {
		return err
	}
	return ozerr.New(ozerr.NotLeader, "the metadata servers have no leader: %s", *why)
}
