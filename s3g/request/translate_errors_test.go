package request

import (
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

func TestMissingDatanodesAreKnownByTheReason(t *testing.T) {
	down := ozerr.Because(ozerr.DatanodesDown, ozerr.New(ozerr.Unavailable, "any words"))
	for err, want := range map[error]bool{
		down: true,
		&ozerr.Error{Code: ozerr.Unavailable, Err: down}: true, // after the client has given up its retries
		ozerr.New(ozerr.Unavailable, "no quorum"):        false,
	} {
		if got := Translate(&Request{}, err).Message; strings.Contains(got, "Datanodes are missing") != want {
			t.Errorf("%v: got %q, want it to blame datanodes: %v", err, got, want)
		}
	}
}

func TestRefusalOfALowLevelKeepsItsRemedy(t *testing.T) {
	err := ozerr.Because(ozerr.NotFinalized, ozerr.New(ozerr.Unavailable, "run finalize"))
	if got := Translate(&Request{}, err).Message; got != "run finalize" {
		t.Errorf("got %q, want the remedy", got)
	}
}
