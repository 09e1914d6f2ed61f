package revert

import (
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func TestRevocationIsAudited(t *testing.T) {
	req := ompb.New(&ompb.ChangeIAM{Documents: []*ompb.IAMDocument{{Name: "user/evil"}}})
	var log strings.Builder
	for _, req.UndoesSetting = range []bool{false, true} {
		AuditIfRevocation(zerolog.New(&log).Level(zerolog.ErrorLevel), req, nil)
	}
	if want := `"names":["user/evil"]`; strings.Count(log.String(), want) != 1 {
		t.Errorf("want one record with %s: %s", want, &log)
	}
}
