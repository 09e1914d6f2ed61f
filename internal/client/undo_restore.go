// This file carries out the steps that PlanUndo has returned.

package client

import (
	"cmp"
	"context"
	"errors"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Restored is the result of Restore.
type Restored struct {
	// Errs holds the result of each step that was tried: nil, ozerr.PreconditionFailed if the key has changed since
	// the plan, ozerr.QuotaExceeded, or ozerr.HistoryExpired.
	Errs []error
	// The steps were carried out between Before and After, by the user By. An exact undo with these values
	// as At, Until and By reverses the steps.
	Before, After PointInTime
	By            string
}

// Restore carries out up to 1000 steps of an undo plan, in order. The result has the outcome of each step that was
// tried, even if Restore returns an error.
//
// If a client has written a key since the plan was made, the client's write wins, and the step fails with
// ozerr.PreconditionFailed. Where the plan has a fallback, the old version still comes back, as a noncurrent version.
// The step is reported as failed nevertheless, because the key does not have the planned content.
func (c *Client) Restore(ctx context.Context, ref BucketRef, steps []UndoStep, expectedOwner string) (Restored, error) {
	result, err := c.submitSteps(ctx, ref, steps, expectedOwner)
	if err != nil {
		return result, err
	}

	var fallbacks []UndoStep
	for i, stepErr := range result.Errs {
		step := steps[i]
		if errors.Is(stepErr, ozerr.PreconditionFailed) && step.fallback != nil {
			fallbacks = append(fallbacks, UndoStep{restore: step.fallback, byAdministrator: step.byAdministrator})
		}
	}
	if len(fallbacks) == 0 {
		return result, nil
	}

	fallbackResult, err := c.submitSteps(ctx, ref, fallbacks, expectedOwner)
	if !fallbackResult.After.IsZero() {
		// result.After marks the end of this call's changes in the bucket's history, so it must cover the fallbacks.
		result.After = fallbackResult.After
	}
	if err != nil {
		return result, err
	}
	return result, cmp.Or(fallbackResult.Errs...) // the first failure, if any
}

// submitSteps has om carry out the steps of an undo, and returns the outcome of each step that was tried. om does a
// limited amount of work for one request, so the remaining steps are sent again until none is left.
func (c *Client) submitSteps(ctx context.Context, ref BucketRef, steps []UndoStep,
	expectedOwner string) (Restored, error) {
	var result Restored
	remaining := steps
	for len(remaining) > 0 {
		resp, err := c.submitOnce(ctx, ompb.New(&ompb.RestoreKeys{
			Ref:             bucketRefTo(ref),
			ExpectedOwner:   expectedOwner,
			ByAdministrator: steps[0].byAdministrator, // the same for all steps of a plan
			MarksUncovered:  true,
			Keys:            mapSlice(remaining, func(step UndoStep) *ompb.KeyToRestore { return step.restore }),
		}))
		if err != nil {
			return result, err
		}
		report := resp.GetRestores()

		// Record when and by whom the steps were carried out, so that the undo can itself be undone.
		result.extendPeriod(report.GetBeforeIndex())
		result.By = ompb.UserName(report.GetActor())

		outcomes := withoutUntriedSteps(mapSlice(report.GetErrors(), ozerr.FromProto))
		if len(outcomes) == 0 {
			return result, ozerr.New(ozerr.Unavailable, "the metadata server restored none of %d keys", len(remaining))
		}
		result.Errs = append(result.Errs, outcomes...)
		remaining = remaining[min(len(outcomes), len(remaining)):]
	}
	return result, nil
}

// extendPeriod extends the period from r.Before to r.After so that it covers one more request to om. indexBefore is
// om's raft index just before that request.
func (r *Restored) extendPeriod(indexBefore uint64) {
	if isFirstRequest := r.Before.IsZero(); isFirstRequest {
		r.Before.Index = indexBefore
	}
	r.After.Index = indexBefore + 1 // a request is one entry of the raft log
}

// withoutUntriedSteps trims the outcomes of a RestoreKeys request to the steps that om has tried. When om reaches its
// limit of work for one request, it answers all further steps with ozerr.Unavailable.
func withoutUntriedSteps(outcomes []error) []error {
	for i, outcome := range outcomes {
		if errors.Is(outcome, ozerr.Unavailable) {
			return outcomes[:i]
		}
	}
	return outcomes
}
