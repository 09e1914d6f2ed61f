package audit

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/testenv/advice"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func TestUndeliveredRecordsAreAProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &Sink{log: zerolog.Nop(), queue: make(chan []byte, 1)}
		write := func() { _, _ = s.Write([]byte("{}\n")) }
		write()
		write()
		status := advice.Status{Problems: func() (all []*ompb.Problem, _ error) {
			for _, found := range s.Deliveries.Problems("s3g") {
				all = append(all, found.Problem())
			}
			return all, nil
		}}
		status.Follow(t, advice.Quotes{"records-dropped": "works and keeps up"}, func() {
			for range 61 {
				<-s.queue
				write()
				time.Sleep(time.Minute)
			}
		})
	})
}
