package problems

import (
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestDeliveries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var d Deliveries
		expect := func(when string, want ...Kind) {
			t.Helper()
			var got []Kind
			for _, found := range d.Problems("om") {
				got = append(got, found.Kind)
			}
			if !slices.Equal(got, want) {
				t.Errorf("%s: got %v, want %v", when, got, want)
			}
		}
		d.Attempted("hook", io.EOF)
		time.Sleep(failuresTolerated)
		expect("after one failure")
		d.Attempted("hook", io.EOF)
		d.Dropped("hook", 15, io.EOF)
		expect("after more", DeliveryFailing, RecordsDropped)
		d.Attempted("hook", nil)
		expect("after a success", RecordsDropped)
		time.Sleep(dropsShown + time.Second)
		expect("later")
	})
}
