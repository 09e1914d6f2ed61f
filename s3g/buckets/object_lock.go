package buckets

import (
	"errors"
	"net/http"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
	"github.com/mini-ozone/mini-ozone/s3g/s3xml"
)

// GetObjectLockConfiguration handles GET ?object-lock.
func (s *Service) GetObjectLockConfiguration(w http.ResponseWriter, r *request.Request, b client.Bucket) error {
	if b.ObjectLock == nil {
		return s3err.ObjectLockConfigurationNotFound.WithField("BucketName", r.Bucket)
	}
	doc := &s3xml.ObjectLockConfiguration{ObjectLockEnabled: "Enabled"}
	if l := b.ObjectLock; l.Mode != "" {
		d := &s3xml.DefaultRetention{Mode: l.Mode}
		if l.Years > 0 {
			d.Years = &l.Years
		} else {
			d.Days = &l.Days
		}
		doc.Rule = &s3xml.ObjectLockRule{DefaultRetention: d}
	}
	return request.WriteXML(w, doc)
}

// PutObjectLockConfiguration handles PUT ?object-lock. It enables object lock permanently, and
// sets the default retention of new versions, if the document contains one.
func (s *Service) PutObjectLockConfiguration(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
	lock, err := readObjectLock(r)
	if err != nil {
		return err
	}
	err = s.changeBucket(w, r, on, client.BucketChange{ObjectLock: lock})
	if errors.Is(err, ozerr.InvalidBucketState) {
		return s3err.InvalidBucketState.With(
			"Versioning must be 'Enabled' on the bucket to apply a Object Lock configuration").Wrap(err)
	}
	return err
}

// readObjectLock reads and checks the configuration.
func readObjectLock(r *request.Request) (*client.ObjectLock, error) {
	doc := new(s3xml.ObjectLockConfiguration)
	if err := request.ReadDigested(r, doc); err != nil {
		return nil, err
	}
	switch {
	case doc.ObjectLockEnabled != "Enabled":
		return nil, s3err.MalformedXML
	case doc.Rule == nil:
		return new(client.ObjectLock), nil
	case doc.Rule.DefaultRetention == nil:
		return nil, s3err.MalformedXML
	}
	d := doc.Rule.DefaultRetention
	hasOnePeriod := count(d.Days != nil, d.Years != nil) == 1
	if !request.IsRetentionMode(d.Mode) || !hasOnePeriod {
		return nil, s3err.MalformedXML
	}
	if d.Days != nil {
		return &client.ObjectLock{Mode: d.Mode, Days: *d.Days}, checkPeriod("Days", *d.Days, maxLockDays)
	}
	return &client.ObjectLock{Mode: d.Mode, Years: *d.Years}, checkPeriod("Years", *d.Years, maxLockYears)
}

// The longest default retention.
const (
	maxLockDays  = 36500
	maxLockYears = 100
)

// checkPeriod checks that a default retention of n units is between 1 and most. unit is "Days" or "Years".
func checkPeriod(unit string, n, most int) error {
	switch {
	case n < 1:
		return s3err.InvalidArgument.With("Default retention period must be a positive integer value.").
			WithField("ArgumentName", unit)
	case n > most:
		return s3err.InvalidArgument.Withf("Default retention period too large, the maximum is %d.",
			most).WithField("ArgumentName", unit)
	}
	return nil
}

// lockEnabled reports whether the headers of CreateBucket enable object lock.
func lockEnabled(h http.Header) (bool, error) {
	const name = "X-Amz-Bucket-Object-Lock-Enabled"
	switch v := h.Get(name); strings.ToLower(v) {
	case "", "false":
		return false, nil
	case "true":
		return true, nil
	default:
		return false, s3err.Argument(strings.ToLower(name), request.Text(v), "Invalid value for "+strings.ToLower(name))
	}
}
