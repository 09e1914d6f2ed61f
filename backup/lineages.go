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

// inquiryPollEvery is how often om is asked whether a gateway has answered.
const inquiryPollEvery = offerEvery / 4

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

// supersededBy returns the Supersedes field for the new restore point next. The field tells a later restore which old
// points it can pass over.
//
// Whenever a store is restored, or om's metadata are recovered, the store gets a new recovery number and begins a new
// series of points (a lineage). The new lineage supersedes the points that exist by then. The result maps the recovery
// number of each older lineage to the serial number of its last superseded point.
func (w *Writer) supersededBy(next Point, restored *ompb.RestoreInfo) map[uint64]uint64 {
	lastSerials := map[uint64]uint64{}

	beganWithRestore := restored != nil && restored.Recovery == next.chain.recovery
	if beganWithRestore { // the restore has recorded where each lineage ended
		const unknownSize = 0
		for _, name := range restored.LastPoints {
			if last, ok := parsePoint(name, unknownSize); ok {
				lastSerials[last.chain.recovery] = last.serial
			}
		}
		return lastSerials
	}

	// Inherit the field from the previous point. If om was recovered since, that point is now superseded too.
	maps.Copy(lastSerials, w.supersedes)
	if !sameLineage(w.lastPoint, next) {
		lastSerials[w.lastPoint.chain.recovery] = w.lastPoint.serial
	}
	return lastSerials
}

// succession has backuppb.Point.Supersedes for each lineage, by its recovery.
type succession map[uint64]map[uint64]uint64

// readSuccession reads which restore points have been superseded by a restore of the store. Each restore begins a new
// series of points (a lineage), identified by its recovery number. Every point records what its lineage supersedes, so
// one point per lineage is read.
//
// points must be a non-empty result of Genuine.
func readSuccession(ctx context.Context, repo *backend.Backend, points []Point) (succession, error) {
	order := succession{}
	for _, lineage := range lineages(points)[1:] { // the oldest lineage has nothing to supersede
		last := lineage[len(lineage)-1]
		file, err := readPoint(ctx, repo, last.Name(), last.size, withoutBlocks)
		// One damaged point must not prevent a restore from the others. Without a file, the lineage supersedes nothing.
		if err != nil && !errors.Is(err, backend.ErrDamaged) {
			return nil, err
		}
		order[last.chain.recovery] = file.GetSupersedes()
	}
	return order, nil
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

	// The folders are named RECOVERY-START-PARENT, and a restored copy has a higher recovery number than this store.
	var suspects []string
	for _, name := range folders {
		number, _, _ := strings.Cut(name, "-")
		recovery, err := strconv.ParseUint(number, 10, 64)
		isYounger := err == nil && recovery > w.lastPoint.chain.recovery
		if isYounger && !w.examinedChains[name] {
			suspects = append(suspects, name)
		}
	}
	if len(suspects) == 0 {
		return nil
	}

	// Anybody with access to the bucket can create such a folder, so only a restore point that decrypts is proof.
	if err := w.checkOwnsNewestPoint(ctx); err != nil {
		return err
	}
	for _, name := range suspects { // a false alarm, which need not be examined again
		w.examinedChains[name] = true
	}
	return nil
}

// checkOwnsNewestPoint fails if the newest readable restore point in the repository belongs to another store.
func (w *Writer) checkOwnsNewestPoint(ctx context.Context) error {
	points, err := Points(ctx, w.repo)
	if backend.UnlessHidden(err) != nil { // a listing that may be incomplete (ErrHidden) must not stop the backup
		return err
	}
	_, err = w.store.loadNewestAsOwner(ctx, w.repo, points, withoutBlocks) // called only for its test of the owner
	return err
}

// CheckOriginalStopped fails unless the original store, from whose backup the store behind c was restored, is known to
// have stopped writing to that backup.
//
// Only the gateways know the repository and its password. So CheckOriginalStopped leaves a question with om, and polls
// om until a gateway has answered (see Service.answerInquiries).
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
		if !ticks.Sleep(ctx, inquiryPollEvery) {
			return ctx.Err()
		}
	}
	return errors.New("no gateway has read the backup, so it is unknown whether the original still writes")
}

// answerInquiries is the gateway's side of CheckOriginalStopped. A restored store is paused at first. Before it is
// resumed, the command line asks whether the original store still writes to the backup, and om holds that question for
// the gateways.
//
// answerInquiries polls om for such questions, and answers them by inspecting the backup. It returns as soon as the
// store is not paused.
func (s *Service) answerInquiries(ctx context.Context) {
	progress := progressWatch{}
	for running := true; running; running = ticks.Sleep(ctx, offerEvery) {
		state, err := s.store.Client.BackupState(ctx, &ompb.GetBackupState{})
		if err != nil {
			continue // ask again after the sleep
		}
		if !state.GetRestore().GetPaused() {
			return
		}
		question := state.GetInquiry()
		if question == nil || question.Answered {
			continue
		}

		answer := &ompb.OriginalInquiry{Id: question.Id, Answered: true}
		if err := s.checkOriginalSilent(ctx, state.Restore, progress); err != nil {
			answer.Objection = err.Error()
		}
		// Despite its name, GetBackupState also delivers the answer. If it fails, the next poll finds the question
		// still open.
		_, _ = s.store.Client.BackupState(ctx, &ompb.GetBackupState{Inquiry: answer})
	}
}

// checkOriginalSilent fails unless the original store, from whose backup this store was restored, has stopped writing
// to the backup.
func (s *Service) checkOriginalSilent(ctx context.Context, restored *ompb.RestoreInfo, progress progressWatch) error {
	source, err := s.openSource(ctx, restored)
	if err != nil {
		return err
	}
	lastPoints, err := checkUnchangedSinceRestore(ctx, source, restored, progress)
	if err != nil {
		return err
	}

	// The source may be only a copy of the backup, while the original writes to this store's future destination.
	if s.cfg.To != "" && s.cfg.To != s.cfg.From {
		const create = false
		destination, err := backend.Open(ctx, s.cfg.BackendOptions(s.cfg.To), create)
		if err == nil {
			_, err = checkUnchangedSinceRestore(ctx, destination, restored, progress)
		}
		if err != nil && !errors.Is(err, backend.ErrNotThere) { // a destination without a backup has no writer
			return err
		}
	}

	// Nothing was added since the restore, and this service began after the restore.
	silentFor := time.Since(s.began)
	return checkWritersStopped(ctx, source, lastPoints, silentFor)
}

// checkUnchangedSinceRestore fails if the original store, from whose backup this store was restored, has added a
// restore point to repo since the restore, or seems to be working on one. Otherwise it returns the last restore point
// of each store that has written to repo.
func checkUnchangedSinceRestore(ctx context.Context, repo *backend.Backend, restored *ompb.RestoreInfo,
	progress progressWatch) ([]Point, error) {
	// A writer keeps adding progress files while it works on a point, and removes them when the point is written. Look
	// at these files first, so that a point that is finished right now shows in one of the two listings.
	remainingWait, err := progress.silenceLeft(ctx, repo)
	if err != nil {
		return nil, err
	}
	points, err := Points(ctx, repo)
	if err != nil {
		return nil, err
	}
	lastPoints, err := LastPoints(ctx, repo, points)
	if err != nil {
		return nil, err
	}

	for _, point := range lastPoints {
		if !slices.Contains(restored.LastPoints, point.Name()) {
			return nil, fmt.Errorf("it seems that the original has added restore points since the restore, because "+
				"%s ends with another restore point, of %s: "+
				"stop the original, and restore from there to get its changes",
				repo, point.Time.Format(time.RFC3339))
		}
	}
	if remainingWait > 0 { // a progress file is too recent to count as abandoned
		return nil, fmt.Errorf("the original has begun another restore point in %s, so it may still write: "+
			"stop the original, and try again in %s", repo, nextWholeSecond(remainingWait))
	}
	return lastPoints, nil
}

// nextWholeSecond rounds a waiting time up, so that a user who waits that long is not too early.
func nextWholeSecond(d time.Duration) time.Duration {
	return (d + time.Second).Truncate(time.Second)
}

// checkWritersStopped fails if an earlier writer of the backup ("the original" in messages) may still be running.
// lastPoints holds the last restore point of each writer, with the most recent writer at the end.
//
// silentFor is how long no point has been added. The caller measures that time, because a writer's clock may be wrong.
func checkWritersStopped(ctx context.Context, repo *backend.Backend, lastPoints []Point,
	silentFor time.Duration) error {
	for i, point := range lastPoints {
		file, err := readPoint(ctx, repo, point.Name(), point.size, withoutBlocks)
		if err != nil {
			return err
		}
		if file.Stopped { // the writer made this point while it was shutting down
			continue
		}

		interval := time.Duration(file.IntervalNs)
		if interval == 0 {
			// Without a schedule, silence proves nothing. The writer counts as stopped only if another has taken over.
			if i < len(lastPoints)-1 {
				continue
			}
			return errors.New(`the last restore point was made by "ozone backup run", ` +
				"so the backup cannot show whether the original still writes")
		}

		// Within two intervals, a running writer adds a point or a heartbeat; see startHeartbeats.
		if remainingWait := 2*interval - silentFor; remainingWait > 0 {
			return fmt.Errorf("the backup does not show that the original has stopped, so it may still write: "+
				"try again in %s", nextWholeSecond(remainingWait))
		}
	}
	return nil
}
