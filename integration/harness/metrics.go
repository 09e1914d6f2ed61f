package harness

import (
	"bufio"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
)

// metricsTimeout limits a request for metrics, because the process may be frozen.
const metricsTimeout = 2 * time.Second

// Metrics returns the values of the given series without labels on /metrics.
func (p *Process) Metrics(ctx context.Context, names ...string) (map[string]float64, error) {
	ctx, cancel := context.WithTimeout(ctx, metricsTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+p.HTTP+"/metrics", nil)
	if err != nil {
		return nil, err
	}
	resp, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	out := map[string]float64{}
	lines := bufio.NewScanner(resp.Body)
	for lines.Scan() {
		name, value, _ := strings.Cut(lines.Text(), " ")
		if slices.Contains(names, name) {
			if out[name], err = strconv.ParseFloat(value, 64); err != nil {
				return nil, fmt.Errorf("%s: metric %s: %w", p.Name, name, err)
			}
		}
	}
	return out, lines.Err()
}

// Leader returns the index of the leader in OMs. It asks the running oms for their metrics. A frozen or
// isolated leader may not know that it has been replaced, so of two leaders the one with the higher
// term counts.
func (s *Store) Leader(ctx context.Context) (int, error) {
	best, bestTerm := -1, -1.0
	var last error
	for i, p := range s.OMs {
		if !p.Running() {
			continue
		}
		m, err := p.Metrics(ctx, "ozone_om_leader", "ozone_om_raft_term")
		if err != nil {
			last = err
			continue
		}
		if m["ozone_om_leader"] == 1 && m["ozone_om_raft_term"] > bestTerm {
			best, bestTerm = i, m["ozone_om_raft_term"]
		}
	}
	if best < 0 {
		return 0, fmt.Errorf("no om leads (%v)", last)
	}
	return best, nil
}

// WaitLeader waits until there is a leader and returns its index in OMs.
func (s *Store) WaitLeader(ctx context.Context) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, ReadyTimeout)
	defer cancel()
	retry := time.NewTicker(20 * time.Millisecond) // other processes can only be polled
	defer retry.Stop()
	for {
		i, err := s.Leader(ctx)
		if err == nil {
			return i, nil
		}
		select {
		case <-ctx.Done():
			return 0, err
		case <-retry.C:
		}
	}
}
