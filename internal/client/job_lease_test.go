package client_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// leasingOM grants every request for a job lease, until it is cut off.
type leasingOM struct {
	cut      atomic.Bool
	granted  atomic.Pointer[time.Time]
	released atomic.Bool
}

func (o *leasingOM) Submit(ctx context.Context, req *ompb.Request) (*ompb.Response, error) {
	if o.cut.Load() {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	o.granted.Store(new(time.Now()))
	o.released.Store(req.GetLeaseJob().Release)
	time.Sleep(900 * time.Millisecond) // the response is slow
	return &ompb.Response{Result: &ompb.Response_JobLease{JobLease: &ompb.JobLease{PeriodNs: 15e9}}}, nil
}

func TestWorkEndsBeforeItsJobLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		om := &leasingOM{}
		c := client.New(om, nil, client.DefaultConfig())
		defer c.Close()
		report := func() client.JobReport { return client.JobReport{} }
		err := c.RunWithLease(t.Context(), "job", report, func(ctx context.Context) error {
			time.Sleep(time.Minute)
			return ctx.Err()
		})
		if err != nil {
			t.Fatalf("with renewals: got %v, want no error", err)
		}
		if !om.released.Load() {
			t.Fatal("with renewals: the lease was not released")
		}
		err = c.RunWithLease(t.Context(), "job", report, func(ctx context.Context) error {
			time.Sleep(time.Minute)
			om.cut.Store(true)
			<-ctx.Done()
			if age := time.Since(*om.granted.Load()); age > 12*time.Second {
				t.Errorf("the work was stopped %v after the last renewal", age)
			}
			return nil
		})
		if !errors.Is(err, client.ErrJobLeaseLost) {
			t.Errorf("without renewals: %v", err)
		}
	})
}
