package s3g

import (
	"cmp"
	"errors"
	"net/http"

	"github.com/mini-ozone/mini-ozone/s3g/request"
)

// endSpan completes the trace of the request. As is usual for servers, client errors are not marked
// as failures.
func endSpan(o *request.Outcome) {
	if !o.Span.IsRecording() {
		return
	}
	o.Span.Rename(o.Op)
	o.Span.Set("http.request.method", o.Method())
	o.Span.SetInt("http.response.status_code", o.Status)
	o.Span.Set("aws.s3.bucket", o.Bucket())
	o.Span.Set("aws.request_id", o.ID)
	if o.Status >= http.StatusInternalServerError || o.Aborted {
		o.Span.End(errors.New(cmp.Or(o.Reason(), "the response was interrupted")))
		return
	}
	o.Span.End(nil)
}
