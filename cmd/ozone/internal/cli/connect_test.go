package cli

import (
	"slices"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/conf"
)

func TestOMWithPortNeedsNoConfiguredAddress(t *testing.T) {
	config, err := conf.Load(conf.Options{Defines: []string{OMAddressKey + "="}})
	if err != nil {
		t.Fatal(err)
	}
	s := &Session{om: "host:9862"}
	got, err := s.omAddresses(config, "")
	if err != nil {
		t.Fatal(err)
	}
	if want := []string{"host:9862"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
