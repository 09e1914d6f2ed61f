package daemon

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// forgetfulLeader records the number of problems in each report, and fails the third report.
type forgetfulLeader struct{ reports []int }

func (l *forgetfulLeader) SubmitToLeader(_ context.Context, req *ompb.Request) (*ompb.Response, error) {
	if l.reports = append(l.reports, len(req.GetReportProblems().Problems)); len(l.reports) == 3 {
		return nil, errors.New("no leader")
	}
	return &ompb.Response{}, nil
}

func TestShortageIsRepeatedAndTakenBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 20*shortageInterval)
		defer cancel()
		var leader forgetfulLeader
		reportShortage(ctx, &leader, "om on a", func() string {
			if len(leader.reports) < 2 {
				return "too small"
			}
			return ""
		})
		if want := []int{1, 1, 0, 0}; !slices.Equal(leader.reports, want) {
			t.Errorf("got %v, want %v", leader.reports, want)
		}
	})
}
