// This file says how much memory each kind of request waits for.

package s3g

import (
	"io"
	"net/http"
	"strconv"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/console/api"
	"github.com/mini-ozone/mini-ozone/s3g/frontend"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
	"github.com/mini-ozone/mini-ozone/s3g/request"
)

// documentMemory returns what a request's document of n bytes takes: the bytes, the parsed form, and the response.
// A short document can ask for a response that is many times as long, but not for more than a listing.
func documentMemory(n int64) int64 { return min(100*n, 16*n+frontend.ListingMemory) }

// reserveMemory reserves the memory that an authenticated request needs for its response.
//
// The memory for a request body is reserved later, so that a silent client holds none. The first read of the body
// releases the reservation. Once the first bytes have arrived, admitWithBody reserves for both body and response.
func (g *gateway) reserveMemory(r *request.Request) error {
	// MinIO's admin API makes S3 requests of its own, and has reserved their memory already. If they waited for memory
	// too, they could wait for the admin request that waits for them.
	if g.minIO.HasSent(r) {
		return nil
	}
	ctx := r.Context()
	w := r.Writer
	response := g.responseDemand(r)
	if r.Incoming != nil {
		forBody := bodyMemory(r)
		admitWithBody := func(receiving bool) error {
			if forBody == 0 { // a large upload, whose memory package client manages
				return nil
			}
			whole := response
			whole.Bytes += forBody
			whole.Receiving = receiving
			return g.admission.Admit(ctx, w, whole)
		}
		r.Incoming.SetMemory(w.ReleaseMemory, admitWithBody)
	}
	return g.admission.Admit(ctx, w, response)
}

// bodyMemory returns the memory for the body of r. It is 0 for a large upload, whose memory package client manages.
func bodyMemory(r *request.Request) int64 {
	isUpload := r.Op == "PutObject" || r.Op == "UploadPart" || r.Op == "PostObject"
	unknownLength := r.ContentLength < 0
	mayBeLarge := unknownLength || r.ContentLength > client.SmallBody
	switch {
	case isUpload && mayBeLarge:
		return 0
	case isUpload:
		return r.ContentLength
	case unknownLength:
		return documentMemory(request.MaxXML)
	}
	// A client can claim any length, which must not overflow the multiplication.
	return documentMemory(min(r.ContentLength, 1<<30))
}

// isShortIAMRequest reports whether r is a request to IAM or STS whose body can be read without a charge.
func isShortIAMRequest(r *request.Request) bool {
	short := r.ContentLength >= 0 && r.ContentLength <= frontend.FreeBytes
	return short && r.Op == "IAM"
}

// takeConnectionShare counts a request towards its user's share of the connections until leave is called. In open mode,
// a caller could choose any user, so nothing is counted.
func (g *gateway) takeConnectionShare(r *request.Request) (leave func(), err error) {
	if !g.cfg.Secure {
		return func() {}, nil
	}
	return g.admission.Enter(client.QueueUser(r.Context()))
}

// readIAMBody returns the body of a request to IAM or STS. The signature covers the body, so the caller is still
// anonymous. If anonymous callers have used up their share of the connections, a short body that arrives at once is
// read nevertheless: the request may be the one that revokes a compromised key.
func (g *gateway) readIAMBody(w http.ResponseWriter, r *request.Request) ([]byte, error) {
	// For a long body, perform has already counted the request towards that share.
	if isShortIAMRequest(r) {
		if leave, err := g.takeConnectionShare(r); err == nil {
			defer leave()
		} else {
			r.Incoming.ExpectAtOnce() // the share is used up, so this client must not keep the gateway waiting
		}
	}
	return io.ReadAll(http.MaxBytesReader(w, r.Body, maxQuery))
}

// admitIAM waits for the memory of a response of IAM, whose operation and caller are known only after the body. A long
// body keeps its charge, which covers a listing, because it must not wait uncharged.
func (g *gateway) admitIAM(r *request.Request, action string) error {
	if !iam.Lists(action) || bodyMemory(r) >= frontend.ListingMemory {
		return nil
	}
	return g.admission.Admit(r.Context(), r.Writer, frontend.Demand{Bytes: g.admission.ReportMemory()})
}

// responseDemand returns the memory that an operation needs for a large response.
func (g *gateway) responseDemand(r *request.Request) frontend.Demand {
	switch r.Op {
	case "ListObjects", "ListObjectsV2", "ListObjectVersions":
		return frontend.Demand{Bytes: g.objectListMemory(r)}
	case "ListMultipartUploads", "ListParts", "ListBuckets", "ListDeletedBuckets", "ListAccidents", "GetPublicAccess",
		"GetBucketLifecycleConfiguration":
		return frontend.Demand{Bytes: frontend.ListingMemory}
	case "DescribeBuckets", "UndoChanges":
		return frontend.Demand{Bytes: g.admission.ReportMemory()}
	case "DownloadArchive": // its size is known only after the listing
		return frontend.Demand{Bytes: frontend.ListingMemory + api.MaxArchiveMemory, Streaming: true}
	case "MinIOAdmin":
		return g.minIO.Demand(r)
	}
	return frontend.Demand{}
}

// objectListMemory returns the memory for the page of objects or versions that r asks for.
func (g *gateway) objectListMemory(r *request.Request) int64 {
	page := int64(frontend.ListingMemory)
	if r.Query.Get("metadata") == "true" { // MinIO's extension: each entry also has metadata and tags
		page = g.admission.ReportMemory()
	}
	if keys, err := strconv.ParseInt(r.Query.Get("max-keys"), 10, 32); err == nil {
		keys = min(max(keys, 0), request.MaxListKeys)
		// page is the memory of a full page. A listing with max-keys=100 needs a tenth of it.
		return page * keys / request.MaxListKeys
	}
	return page
}
