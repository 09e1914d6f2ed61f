package backup

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/mini-ozone/mini-ozone/internal/client"
)

// updateStatus changes the fields that report reads, under their lock.
func (s *Service) updateStatus(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
}

// report describes the backup for "ozone admin status".
func (s *Service) report() client.JobReport {
	s.mu.Lock()
	defer s.mu.Unlock()
	report := client.JobReport{
		Title:     "Backup",
		Text:      s.statusText(),
		Complete:  s.completeUpTo,
		LateAfter: 2*s.cfg.Interval + 3*time.Minute,
		Keep:      s.cfg.Keep,
	}
	if !s.isStopping() {
		// Other gateways conclude from a changing value that this gateway continues the backup (see
		// awaitLeaseOrOtherGateway).
		// Any new value will do, except 0, which means that this gateway is stopping.
		report.Heartbeat = rand.Uint64() | 1
	}
	if s.failure != nil {
		report.Error = s.failure.Error()
		report.Failed = 1
	}
	return report
}

// statusText summarizes the location, the progress and the health of the backup in one line. The caller holds s.mu.
func (s *Service) statusText() string {
	var parts []string
	if w := s.writer.Load(); w != nil {
		location := "in " + w.repo.String()
		if w.locked.Load() {
			location += ", locked"
			if w.repo.AtMinIO() {
				location += " (but MinIO's locks do not hold against a stolen key)"
			}
		}
		parts = append(parts, location)
		if sent, needed := w.Progress(); sent < needed {
			parts = append(parts, fmt.Sprintf("%s of %s sent", humanize.IBytes(sent), humanize.IBytes(needed)))
		}
	}

	if s.size != "" {
		parts = append(parts, s.size)
	}
	if s.excluded != "" {
		parts = append(parts, s.excluded)
	}
	if !s.oldestPointTime.IsZero() {
		parts = append(parts, "restore points back to "+s.oldestPointTime.UTC().Format(time.DateOnly))
	}
	if !s.verifiedAt.IsZero() {
		parts = append(parts, "checked "+humanize.Time(s.verifiedAt))
	}
	if s.damage != "" {
		parts = append(parts, s.damage)
	}
	return strings.Join(parts, "; ")
}
