// A restored store begins a new lineage of points. This file lets that store and its original notice each other.

package backup

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"path"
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
const inquiryPollEvery = advertiseEvery / 4

// lineageID identifies the series of restore points (the lineage) that p belongs to. A store begins a new lineage
// whenever it is restored or its metadata are recovered. The id is om's number for that recovery.
func (p Point) lineageID() uint64 { return p.chain.recovery }

func sameLineage(a, b Point) bool { return a.lineageID() == b.lineageID() }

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

// LastPoints returns the last readable restore point of each store that has written to the backup. The original store
// and each restored copy have their own series of points (a lineage).
func LastPoints(ctx context.Context, repo *backend.Backend, points []Point) (last []Point, _ error) {
	points, _, err := SeparateUnreadable(ctx, repo, points)
	for _, lineage := range lineages(points) {
		last = append(last, lineage[len(lineage)-1])
	}
	return last, err
}

// supersededSerials returns the Supersedes field for the new restore point next.
//
// Two events make a store begin a new series of points (a lineage): a restore from the backup, and a recovery of om's
// metadata. The field records how far each older lineage had come by then: it maps the id of the lineage to the serial
// number of its last point.
func (w *Writer) supersededSerials(next Point, restored *ompb.RestoreInfo) map[uint64]uint64 {
	// restored describes the store's last restore, if any. Its Recovery is the id of the lineage that it began.
	beganWithRestore := restored != nil && restored.Recovery == next.lineageID()
	if beganWithRestore { // the restore has recorded where each lineage ended
		return serialsByLineage(restored.LastPoints)
	}

	// Otherwise inherit the field from the previous point.
	lastSerials := map[uint64]uint64{}
	maps.Copy(lastSerials, w.supersedes)
	if !sameLineage(w.lastPoint, next) { // a recovery has just ended the lineage of that point
		lastSerials[w.lastPoint.lineageID()] = w.lastPoint.serial
	}
	return lastSerials
}

// serialsByLineage returns the serial number at which each lineage (the restore points of one store) ends, by the id of
// the lineage. lastPointNames holds one file name per lineage, that of its last point.
func serialsByLineage(lastPointNames []string) map[uint64]uint64 {
	const unknownSize = 0
	serials := map[uint64]uint64{}
	for _, name := range lastPointNames {
		if point, ok := parsePoint(name, unknownSize); ok {
			serials[point.lineageID()] = point.serial
		}
	}
	return serials
}

// succession says where each lineage took over from the older ones. It maps lineage ids to backuppb.Point.Supersedes.
type succession map[uint64]map[uint64]uint64

// readSuccession finds out where each restored copy of the store took over from its predecessors. points must be sorted
// as by Points, and must not be empty.
//
// Each copy writes its own series of restore points (a lineage). All of them carry the same Supersedes field, which
// names the last points that existed when the copy was restored. So it is enough to read one point per lineage.
func readSuccession(ctx context.Context, repo *backend.Backend, points []Point) (succession, error) {
	order := succession{}
	for _, lineage := range lineages(points)[1:] { // the oldest lineage has no predecessor
		last := lineage[len(lineage)-1]
		file, err := readPoint(ctx, repo, last.Name(), last.size, withoutBlocks)
		if err != nil && !errors.Is(err, backend.ErrDamaged) { // one damaged point must not prevent every restore
			return nil, err
		}
		order[last.lineageID()] = file.GetSupersedes() // nil for a damaged point
	}
	return order, nil
}

// wasRestoredAfter reports whether the restore point old already existed when the store that wrote young was restored.
func (s succession) wasRestoredAfter(young, old Point) bool {
	lastSerial, known := s[young.lineageID()][old.lineageID()]
	return known && old.serial <= lastSerial
}

// checkNotTakenOver fails if a restored copy of the store has begun to write to the backup. It usually takes one
// request.
func (w *Writer) checkNotTakenOver(ctx context.Context) error {
	folders, err := w.repo.Folders(ctx, pointsFolder)
	if err != nil {
		return err
	}

	// Each folder's name begins with the recovery number of the store that wrote it. That number grows with every
	// restore, so a higher number than ours suggests a restored copy.
	suspects := map[string]bool{}
	for _, name := range folders {
		number, _, _ := strings.Cut(name, "-")
		recovery, err := strconv.ParseUint(number, 10, 64)
		isYounger := err == nil && recovery > w.lastPoint.chain.recovery
		if isYounger && !w.examinedChains[name] {
			suspects[name] = true
		}
	}
	if len(suspects) == 0 {
		return nil
	}

	// Anybody with access to the bucket can create such a folder, so only a restore point that decrypts is proof. The
	// points of a real copy would sort after all of ours, so testing the newest point covers every suspect.
	points, err := Points(ctx, w.repo)
	if backend.IgnoreErrHidden(err) != nil { // a listing that may be incomplete (ErrHidden) must not stop the backup
		return err
	}
	if _, err := w.store.loadNewestAsOwner(ctx, w.repo, points, withoutBlocks); err != nil {
		return err
	}

	// A false alarm need not be examined again. But a folder without points stays suspect, because on a disk, a real
	// copy creates its folder before its first point.
	for _, point := range points {
		if folder := path.Base(path.Dir(point.Name())); suspects[folder] {
			w.examinedChains[folder] = true
		}
	}
	return nil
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
	for running := true; running; running = ticks.Sleep(ctx, advertiseEvery) {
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
		pollWithAnswer := &ompb.GetBackupState{Inquiry: answer}
		_, _ = s.store.Client.BackupState(ctx, pollWithAnswer) // after an error, the next poll finds the question open
	}
}

// checkOriginalSilent fails unless the original store, from whose backup this store was restored, has stopped writing
// to the backup. Two things must hold: nothing was written since the restore, and that silence has lasted long enough.
func (s *Service) checkOriginalSilent(ctx context.Context, restored *ompb.RestoreInfo, progress progressWatch) error {
	repo, err := s.openSource(ctx, restored)
	if err != nil {
		return err
	}
	lastPoints, err := checkUnchangedSinceRestore(ctx, repo, restored, progress)
	if err != nil {
		return err
	}
	// repo may be a mere copy of the backup, so also look at the repository that our own backups will go to.
	if err := s.checkDestinationUnchanged(ctx, restored, progress); err != nil {
		return err
	}

	// This service was started after the restore, so the silence has lasted at least as long as the service has run.
	silentFor := time.Since(s.began)
	return checkWritersStopped(ctx, repo, lastPoints, silentFor)
}

// checkDestinationUnchanged fails if, since this store was restored, another store has written to cfg.To, the
// repository for this store's future backups. The caller has checked cfg.From, the repository that was restored.
func (s *Service) checkDestinationUnchanged(ctx context.Context, restored *ompb.RestoreInfo,
	progress progressWatch) error {
	if s.cfg.To == "" || s.cfg.To == s.cfg.From { // there is no second repository
		return nil
	}

	const create = false
	destination, err := backend.Open(ctx, s.cfg.BackendOptions(s.cfg.To), create)
	if err == nil {
		_, err = checkUnchangedSinceRestore(ctx, destination, restored, progress)
	}
	if errors.Is(err, backend.ErrNotThere) { // a repository without a backup has no writer
		return nil
	}
	return err
}

// checkUnchangedSinceRestore fails if the original store, from whose backup this store was restored, has added a
// restore point to repo since the restore, or seems to be working on one. Otherwise it returns the last restore point
// of each store that has written to repo.
func checkUnchangedSinceRestore(ctx context.Context, repo *backend.Backend, restored *ompb.RestoreInfo,
	progress progressWatch) ([]Point, error) {
	// An unfinished point shows as progress files, which vanish when the point is written. Look for these files first,
	// or a point that is finished between our two looks would escape both.
	remainingWait, err := progress.timeUntilAbandoned(ctx, repo)
	if err != nil {
		return nil, err
	}
	lastPoints, err := checkNoNewPoints(ctx, repo, restored.LastPoints)
	if err != nil {
		return nil, err // takes precedence, because waiting would not help
	}

	if remainingWait > 0 { // a progress file is too recent to count as abandoned
		return nil, fmt.Errorf("the original has begun another restore point in %s, so it may still write: "+
			"stop the original, and try again in %s", repo, nextWholeSecond(remainingWait))
	}
	return lastPoints, nil
}

// checkNoNewPoints fails if the backup has gained restore points since this store was restored from it, which suggests
// that the original store has kept running. Otherwise it returns the last point of each store that has written to repo.
// lastAtRestore names the last points as they were at the time of the restore.
func checkNoNewPoints(ctx context.Context, repo *backend.Backend, lastAtRestore []string) ([]Point, error) {
	all, err := Points(ctx, repo)
	if err != nil {
		return nil, err
	}
	lastNow, err := LastPoints(ctx, repo, all)
	if err != nil {
		return nil, err
	}

	for _, point := range lastNow {
		if !slices.Contains(lastAtRestore, point.Name()) {
			return nil, fmt.Errorf("it seems that the original has added restore points since the restore, because "+
				"%s ends with another restore point, of %s: "+
				"stop the original, and restore from there to get its changes",
				repo, point.Time.Format(time.RFC3339))
		}
	}
	return lastNow, nil
}

// nextWholeSecond rounds a waiting time up, so that a user who waits that long is not too early.
func nextWholeSecond(d time.Duration) time.Duration {
	return (d + time.Second).Truncate(time.Second)
}

// checkWritersStopped fails if an earlier writer of the backup ("the original" in messages) may still be running.
// lastPoints holds the last restore point of each writer, with the most recent writer at the end.
//
// silentFor is how long the backup has shown no sign of life, such as a new point or a heartbeat file. The caller
// measures that time, because a writer's clock may be wrong.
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
