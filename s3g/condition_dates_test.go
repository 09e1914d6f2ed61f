package s3g_test

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
	"github.com/mini-ozone/mini-ozone/ozonetest"
)

// Every condition obeys a date in each form that clients write, to the second.
func TestDatesInConditions(t *testing.T) {
	written := time.Date(2020, time.June, 2, 10, 0, 0, 0, time.UTC)
	store := ozonetest.Start(t, ozonetest.Clock(func() time.Time { return written }))
	s3 := s3raw.New(store.Endpoint())
	s3.MustPut(t, "/bucket", nil)
	s3.MustPut(t, "/bucket/source", []byte("source"))
	s3.MustPut(t, "/bucket/target", []byte("target"))
	s3.MustPut(t, "/bucket?website",
		[]byte("<WebsiteConfiguration><IndexDocument><Suffix>i</Suffix></IndexDocument></WebsiteConfiguration>"))

	const same, earlier = 0, -1 // seconds after the objects were written
	copies := []string{"X-Amz-Copy-Source", "bucket/source"}
	renames := []string{"X-Amz-Rename-Source", "source"}
	firstByte := []string{"Range", "bytes=0-0"}
	website := []string{"Host", "bucket.s3-website.localhost"}
	conditions := []struct {
		method, path string
		header       []string
		condition    string
		seconds      time.Duration
		status       int
	}{
		{"GET", "/bucket/source", nil, "If-Modified-Since", same, 304},
		{"GET", "/bucket/source", nil, "If-Modified-Since", earlier, 200},
		{"HEAD", "/bucket/source", nil, "If-Unmodified-Since", same, 200},
		{"HEAD", "/bucket/source", nil, "If-Unmodified-Since", earlier, 412},
		{"GET", "/bucket/source", firstByte, "If-Range", same, 206},
		{"GET", "/bucket/source", firstByte, "If-Range", earlier, 200},
		{"GET", "/source", website, "If-Modified-Since", same, 304},
		{"PUT", "/bucket/copy", copies, "X-Amz-Copy-Source-If-Unmodified-Since", same, 200},
		{"PUT", "/bucket/target", copies, "X-Amz-Copy-Source-If-Unmodified-Since", earlier, 412},
		{"PUT", "/bucket/target", copies, "X-Amz-Copy-Source-If-Modified-Since", same, 412},
		{"PUT", "/bucket/target?renameObject", renames, "If-Unmodified-Since", earlier, 412},
		{"PUT", "/bucket/target?renameObject", renames, "X-Amz-Rename-Source-If-Unmodified-Since", earlier, 412},
		{"DELETE", "/bucket/target", nil, "X-Amz-If-Match-Last-Modified-Time", earlier, 412},
		{"DELETE", "/bucket/copy", nil, "X-Amz-If-Match-Last-Modified-Time", same, 204},
	}
	for _, form := range []struct {
		layout string
		zone   *time.Location
	}{
		{http.TimeFormat, time.UTC},
		{time.ANSIC, time.UTC},
		{time.RFC850, time.FixedZone("GMT", 0)},
		{time.RFC1123, time.UTC},                   // libs3
		{time.RFC1123Z, time.UTC},                  // fog
		{"Mon, 2 Jan 2006 15:04:05 GMT", time.UTC}, // AWS's SDK for Java, until 2022
		{time.RFC1123Z, time.FixedZone("", 5*3600+1800)},
		{time.RFC1123, time.FixedZone("PST", -8*3600)},
		{time.RFC850, time.FixedZone("PST", -8*3600)},
		{time.RFC3339Nano, time.UTC},
	} {
		for _, c := range conditions {
			date := written.Add(c.seconds * time.Second).In(form.zone).Format(form.layout)
			header := append([]string{c.condition, date}, c.header...)
			if err := s3.Do(t.Context(), c.method, c.path, nil, header...).Expect(c.status); err != nil {
				t.Errorf("%q: %v", header, err)
			}
		}
	}
	s3.MustGet(t, "/bucket/source", []byte("source"))
	s3.MustGet(t, "/bucket/target", []byte("target"))

	// Package time would take a zone that it does not know for UTC. Hawaii's 09:00 is hours after the objects' 10:00.
	for _, layout := range []string{"Tue, 02 Jun 2020 %s", "Tuesday, 02-Jun-20 %s", "%s"} {
		noDate := fmt.Sprintf(layout, "09:00:00 HST")
		if err := s3.Do(t.Context(), "GET", "/bucket/source", nil, "If-Unmodified-Since", noDate).Expect(200); err != nil {
			t.Errorf("%q: %v", noDate, err)
		}
	}
}
