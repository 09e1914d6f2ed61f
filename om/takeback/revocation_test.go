package takeback

import (
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func TestRevocationIsAudited(t *testing.T) {
	for want, req := range map[string]*ompb.Request{
		`"names":["user/evil"]`: ompb.New(&ompb.ChangeIAM{Documents: []*ompb.IAMDocument{{Name: "user/evil"}}}),
		`"resource":"photos"`:   ompb.New(&ompb.CloseOpenings{Ref: &ompb.BucketRef{Bucket: "photos"}}),
	} {
		var log strings.Builder
		for _, req.UndoesSetting = range []bool{false, true} {
			AuditRevocation(zerolog.New(&log).Level(zerolog.ErrorLevel), req, nil)
		}
		if strings.Count(log.String(), want) != 1 {
			t.Errorf("want one record with %s: %s", want, &log)
		}
	}
}
