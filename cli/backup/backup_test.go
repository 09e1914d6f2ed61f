package backup

import (
	"errors"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

func TestErrorsHaveOneCode(t *testing.T) {
	for _, err := range []error{errors.New("down"), ozerr.New(ozerr.Unavailable, "down"), failed(errors.New("down"))} {
		if got := failed(err).Error(); got != "UNAVAILABLE down" {
			t.Errorf("%v becomes %q", err, got)
		}
	}
}
