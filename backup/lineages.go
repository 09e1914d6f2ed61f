// A restored store begins a new lineage of points. This file lets that store and its original notice each other.

package backup

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/backup/backend"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// inquiryTimeout is how long the gateways may take to say whether the original still writes.
const inquiryTimeout = time.Minute

func sameLineage(a, b Point) bool { return a.chain.recovery == b.chain.recovery }

// lineages groups sorted restore points by lineage, oldest lineage first.
func lineages(points []Point) (all [][]Point) {
	first := 0
	for i, p := range points {
		if i+1 == len(points) || !sameLineage(p, points[i+1]) {
			all = append(all, points[first:i+1])
			first = i + 1
		}
	}
	return all
}

// LastPoints returns the last genuine point of each lineage among some points.
func LastPoints(ctx context.Context, repo *backend.Backend, points []Point) (last []Point, _ error) {
	points, _, err := Genuine(ctx, repo, points)
	for _, lineage := range lineages(points) {
		last = append(last, lineage[len(lineage)-1])
	}
	return last, err
}

// supersededBy says which points of older lineages the next point replaces, so that a restore can pass them over.
// The result maps the recovery number of a lineage to the serial number of its last replaced point.
//
// A lineage begins in one of two ways. After a restore, it replaces the points that the restore has seen. After a
// recovery of om's metadata, it replaces the store's own earlier points.
func (w *Writer) supersededBy(next Point, restored *ompb.RestoreInfo) map[uint64]uint64 {
	serials := map[uint64]uint64{}
	beganWithRestore := restored != nil && restored.Recovery == next.chain.recovery
	if !beganWithRestore { // keep what the last point supersedes, and add that point if a recovery has followed it
		maps.Copy(serials, w.supersedes)
		if !sameLineage(w.lastPoint, next) {
			serials[w.lastPoint.chain.recovery] = w.lastPoint.serial
		}
		return serials
	}
	for _, name := range restored.LastPoints {
		if p, ok := parsePoint(name, 0); ok {
			serials[p.chain.recovery] = p.serial
		}
	}
	return serials
}

// succession has backuppb.Point.Supersedes for each lineage, by its recovery.
type succession map[uint64]map[uint64]uint64

// readSuccession returns which points of older lineages each lineage supersedes, as its last point records. The oldest
// lineage has nothing to supersede. There must be at least one point, and all points must be genuine.
func readSuccession(ctx context.Context, repo *backend.Backend, points []Point) (succession, error) {
	s := succession{}
	for _, lineage := range lineages(points)[1:] {
		last := lineage[len(lineage)-1]
		file, err := readPoint(ctx, repo, last.Name(), last.size, withoutBlocks)
		if err != nil && !errors.Is(err, backend.ErrDamaged) {
			return nil, err
		}
		s[last.chain.recovery] = file.GetSupersedes()
	}
	return s, nil
}

// supersedes reports whether the lineage of young began when old had been written.
func (s succession) supersedes(young, old Point) bool {
	serial, known := s[young.chain.recovery][old.chain.recovery]
	return known && old.serial <= serial
}

// noticeSuccessor fails if a restored copy of the store has begun to write to the backup. It usually takes one request.
func (w *Writer) noticeSuccessor(ctx context.Context) error {
	folders, err := w.repo.Folders(ctx, pointsFolder)
	if err != nil {
		return err
	}
	// A restored copy writes chains with a higher recovery number. Each chain has a folder RECOVERY-START-PARENT.
	var younger []string
	for _, name := range folders {
		number, _, _ := strings.Cut(name, "-")
		recovery, err := strconv.ParseUint(number, 10, 64)
		isYounger := err == nil && recovery > w.lastPoint.chain.recovery
		if isYounger && !w.examinedChains[name] {
			younger = append(younger, name)
		}
	}
	if len(younger) == 0 {
		return nil
	}
	// Anybody with access to the bucket can create such a folder, so only a point that decrypts is proof.
	points, err := Points(ctx, w.repo)
	if backend.UnlessHidden(err) != nil {
		return err
	}
	if _, err := w.store.loadNewestAsOwner(ctx, w.repo, points, withoutBlocks); err != nil {
		return err
	}
	for _, name := range younger {
		w.examinedChains[name] = true
	}
	return nil
}

// CheckOriginalStopped fails unless a gateway of a restored store confirms that no other store writes to the backup.
func CheckOriginalStopped(ctx context.Context, c *client.Client) error {
	question := &ompb.GetBackupState{Inquiry: &ompb.OriginalInquiry{Id: rand.Text()}}
	for began := time.Now(); time.Since(began) < inquiryTimeout; {
		state, err := c.BackupState(ctx, question)
		if err != nil {
			return err
		}
		switch answer := state.GetInquiry(); {
		case answer.GetObjection() != "":
			return errors.New(answer.Objection)
		case answer.GetAnswered():
			return nil
		}
		if !ticks.Sleep(ctx, offerEvery/4) {
			return ctx.Err()
		}
	}
	return errors.New("no gateway has read the backup, so it is unknown whether the original still writes")
}

// answerInquiries answers the question whether the original store still writes to the backup, until the restored store
// is resumed. CheckOriginalStopped leaves that question with om, and collects the answer there.
func (s *Service) answerInquiries(ctx context.Context) {
	progress := progressWatch{}
	for ok := true; ok; ok = ticks.Sleep(ctx, offerEvery) {
		state, err := s.store.Client.BackupState(ctx, &ompb.GetBackupState{})
		if err != nil {
			continue // ask again after the sleep
		}
		if !state.GetRestore().GetPaused() {
			return
		}
		if question := state.GetInquiry(); question != nil && !question.Answered {
			answer := &ompb.OriginalInquiry{Id: question.Id, Answered: true}
			if err := s.lookForOriginal(ctx, state.Restore, progress); err != nil {
				answer.Objection = err.Error()
			}
			_, _ = s.store.Client.BackupState(ctx, &ompb.GetBackupState{Inquiry: answer}) // else the question stays
		}
	}
}

// lookForOriginal fails unless the backup shows that the original has stopped writing. The store may have
// been restored from a copy of the backup, so the repository to which it will write is checked too.
func (s *Service) lookForOriginal(ctx context.Context, restored *ompb.RestoreInfo, progress progressWatch) error {
	source, err := s.openSource(ctx, restored)
	if err != nil {
		return err
	}
	last, err := unchangedLastPoints(ctx, source, restored, progress)
	if err != nil {
		return err
	}
	if s.cfg.To != "" && s.cfg.To != s.cfg.From {
		destination, err := backend.Open(ctx, s.cfg.BackendOptions(s.cfg.To), false)
		if err == nil {
			_, err = unchangedLastPoints(ctx, destination, restored, progress)
		}
		if err != nil && !errors.Is(err, backend.ErrNotThere) {
			return err
		}
	}
	// No point was added since the restore, so the backup has been silent at least since this service began.
	return checkNoPointFollows(ctx, source, last, time.Since(s.began))
}

// unchangedLastPoints returns the last point of each lineage in a repository. It fails if any of these
// points was not a last point at the time of the restore, or if a further point may be under way.
func unchangedLastPoints(ctx context.Context, repo *backend.Backend, restored *ompb.RestoreInfo,
	progress progressWatch) ([]Point, error) {
	// The progress files are listed first, because a writer removes them after it has added a point.
	left, err := progress.silenceLeft(ctx, repo)
	if err != nil {
		return nil, err
	}
	points, err := Points(ctx, repo)
	if err != nil {
		return nil, err
	}
	last, err := LastPoints(ctx, repo, points)
	if err != nil {
		return nil, err
	}
	for _, p := range last {
		if !slices.Contains(restored.LastPoints, p.Name()) {
			return nil, fmt.Errorf("it seems that the original has added restore points since the restore, because "+
				"%s ends with another restore point, of %s: "+
				"stop the original, and restore from there to get its changes",
				repo, p.Time.Format(time.RFC3339))
		}
	}
	if left > 0 {
		return nil, fmt.Errorf("the original has begun another restore point in %s, so it may still write: "+
			"stop the original, and try again in %s", repo, nextWholeSecond(left))
	}
	return last, nil
}

// nextWholeSecond rounds a waiting time up, so that a user who waits that long is not too early.
func nextWholeSecond(d time.Duration) time.Duration {
	return (d + time.Second).Truncate(time.Second)
}

// checkNoPointFollows fails if a store may still add a restore point. last has the last point of each lineage, the
// youngest at the end. A writer counts as gone if it made its point at a shutdown, or has been silent for two
// intervals. "ozone backup run" has no interval, so it counts as gone only if a younger lineage follows.
//
// silent is how long no point has been added. This process measures that time, because the writer's clock may be wrong.
func checkNoPointFollows(ctx context.Context, repo *backend.Backend, last []Point, silent time.Duration) error {
	for i, p := range last {
		file, err := readPoint(ctx, repo, p.Name(), p.size, withoutBlocks)
		if err != nil {
			return err
		}
		if file.Stopped {
			continue
		}
		// Within two intervals, a running writer adds a point or a heartbeat; see startHeartbeats.
		left := 2*time.Duration(file.IntervalNs) - silent
		switch {
		case file.IntervalNs == 0 && i == len(last)-1:
			return errors.New(`the last restore point was made by "ozone backup run", ` +
				`so the backup cannot show whether ` +
				"the original still writes")
		case left > 0:
			return fmt.Errorf("the backup does not show that the original has stopped, so it may still write: "+
				"try again in %s", nextWholeSecond(left))
		}
	}
	return nil
}
