package cluster

import (
	"bytes"
	"fmt"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
)

// outageBound limits a request while the servers that it needs are down.
const outageBound = 25 * time.Second

// TestOutage kills and freezes om and datanodes. Requests that need them fail with 503 within a limited
// time. They work again when the servers are back, without a restart of the gateway.
func TestOutage(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := harness.Start(t, harness.Options{Kind: harness.Separate,
		Conf: map[string]string{"ozone.scm.stale.node.interval": "3s"}})
	s3 := s3raw.New(c.Endpoint)
	body := bytes.Repeat([]byte("outage"), 50_000)
	s3.MustPut(t, "/outage", nil)
	s3.MustPut(t, "/outage/before", body)

	t.Run("om killed", func(t *testing.T) {
		c.OM.Kill()
		unavailable(t, s3, "/outage/before")
		c.OM.MustStart(t)
		recovered(t, s3, body)
	})
	t.Run("om frozen", func(t *testing.T) {
		check(t, c.OM.Freeze())
		unavailable(t, s3, "/outage/before")
		check(t, c.OM.Thaw())
		recovered(t, s3, body)
	})
	t.Run("one datanode killed", func(t *testing.T) {
		c.Datanodes[0].Kill()
		for i := range 10 {
			name := fmt.Sprintf("/outage/one-%d", i)
			s3.MustPut(t, name, body)
			s3.MustGet(t, name, body)
			s3.MustGet(t, "/outage/before", body)
		}
		c.Datanodes[0].MustStart(t)
		recovered(t, s3, body)
	})
	t.Run("one datanode frozen", func(t *testing.T) {
		check(t, c.Datanodes[1].Freeze())
		for i := range 5 {
			name := fmt.Sprintf("/outage/frozen-%d", i)
			began := time.Now()
			s3.MustPut(t, name, body)
			s3.MustGet(t, name, body)
			if took := time.Since(began); took > outageBound {
				t.Errorf("PUT and GET took %v", took)
			}
		}
		check(t, c.Datanodes[1].Thaw())
		recovered(t, s3, body)
	})
	t.Run("all datanodes killed", func(t *testing.T) {
		for _, dn := range c.Datanodes {
			dn.Kill()
		}
		began := time.Now()
		status, err := s3.Put("/outage/none", body)
		if err != nil {
			t.Errorf("PUT: got error %v, want none", err)
		} else if status != http.StatusServiceUnavailable {
			t.Errorf("PUT: status: got %v, want %v", status, http.StatusServiceUnavailable)
		}
		if took := time.Since(began); took > outageBound {
			t.Errorf("PUT took %v to say so", took)
		}
		began = time.Now()
		if status, _, err := s3.Get("/outage/before"); err == nil && status == http.StatusOK {
			t.Errorf("GET of bytes without a live replica: status %d", status)
		}
		if took := time.Since(began); took > outageBound {
			t.Errorf("GET took %v to say so", took)
		}
		for _, dn := range c.Datanodes {
			dn.MustStart(t)
		}
		recovered(t, s3, body)
		if status, _, err := s3.Get("/outage/none"); err != nil {
			t.Errorf("GET after the failed PUT: got error %v, want none", err)
		} else if status != http.StatusNotFound {
			t.Errorf("the failed PUT left something: status: got %v, want %v", status, http.StatusNotFound)
		}
	})
	t.Run("everything stopped in peace", func(t *testing.T) {
		all := c.All()
		for i := range all { // the gateway first, om last
			check(t, all[len(all)-1-i].Stop())
		}
		for _, p := range all {
			check(t, p.Start())
		}
		check(t, c.WaitReady(t.Context()))
		recovered(t, s3, body)
	})
}

// unavailable checks that a read and a write fail with 503 within the limit.
func unavailable(t *testing.T, s3 *s3raw.Client, name string) {
	t.Helper()
	var both sync.WaitGroup
	for method, do := range map[string]func() (int, error){
		"GET": func() (int, error) { status, _, err := s3.Get(name); return status, err },
		"PUT": func() (int, error) { return s3.Put(name+"-no", []byte("x")) },
	} {
		both.Go(func() {
			began := time.Now()
			status, err := do()
			if err != nil {
				t.Errorf("%v: got error %v, want none", method, err)
			} else if status != http.StatusServiceUnavailable {
				t.Errorf("%v: status: got %v, want %v", method, status, http.StatusServiceUnavailable)
			}
			if took := time.Since(began); took > outageBound {
				t.Errorf("%s took %v to say so", method, took)
			}
		})
	}
	both.Wait()
}

// recovered checks that reads and writes soon work again.
func recovered(t *testing.T, s3 *s3raw.Client, body []byte) {
	t.Helper()
	err := s3raw.Eventually(t.Context(), func() (int, error) { return s3.Put("/outage/again", body) })
	if err != nil {
		t.Fatalf("writes did not come back: %v", err)
	}
	err = s3raw.Eventually(t.Context(), func() (int, error) { status, _, err := s3.Get("/outage/before"); return status, err })
	if err != nil {
		t.Fatalf("reads did not come back: %v", err)
	}
	s3.MustGet(t, "/outage/before", body)
	s3.MustGet(t, "/outage/again", body)
}
