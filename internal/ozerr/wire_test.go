package ozerr

import (
	"errors"
	"io"
	"testing"
)

func TestReasonSurvivesWrappingAndTheWire(t *testing.T) {
	plain := Wrap(Unavailable, io.EOF, "pick")
	if errors.Is(plain, DatanodesDown) || errors.Is(plain, Code("")) {
		t.Errorf("%v matches a reason, want none", plain)
	}
	err := FromProto(ToProto(Wrap(Internal, Because(DatanodesDown, plain), "allocate")))
	for _, want := range []Code{Unavailable, DatanodesDown} {
		if !errors.Is(err, want) {
			t.Errorf("got %#v, want it to be %s", err, want)
		}
	}
}
