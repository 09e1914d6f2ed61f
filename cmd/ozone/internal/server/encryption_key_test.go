package server

import (
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/conf"
)

func TestServerMakesNoEncryptionKey(t *testing.T) {
	var o options
	if err := o.configure(conf.Default(), testEnvironment(t), ""); err != nil {
		t.Fatal(err)
	}
	if !o.NoNewSSEKey {
		t.Error("the store would make a key beside its data")
	}
}
