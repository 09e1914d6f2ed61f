package admin

import (
	"testing"
	"testing/synctest"

	"github.com/mini-ozone/mini-ozone/s3g/iam"
)

// A request that creates a key takes one turn to decrypt its body, and another to encrypt the new secret.
func TestTheSecondTurnIsNotRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := new(Service)
		newCall := func() *call { return &call{Service: s, Request: new(iam.Request), ctx: t.Context()} }
		takeTurn := func(c *call) error {
			release, err := c.acquireSpareMemory()
			if err == nil {
				release()
			}
			return err
		}
		begun := newCall()
		release, err := begun.acquireSpareMemory()
		if err != nil {
			t.Fatal(err)
		}
		for range 100 {
			go func() { _ = takeTurn(newCall()) }() // these fill the queue
		}
		synctest.Wait()
		result := make(chan error)
		go func() { result <- takeTurn(begun) }()
		synctest.Wait()
		release()
		if err := <-result; err != nil {
			t.Error(err)
		}
	})
}
