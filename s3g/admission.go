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

// reserveMemory waits until the memory for the response to r is available, and reserves it. The memory for a request
// body is reserved later, if and when the handler reads that body.
func (g *gateway) reserveMemory(r *request.Request) error {
	// MinIO's admin API makes S3 requests of its own, and has reserved their memory already. If they waited for memory
	// too, they could deadlock with the admin request that waits for them.
	if g.minIO.HasSent(r) {
		return nil
	}

	responseDemand := g.responseDemand(r)
	if hasBody := r.Incoming != nil; hasBody {
		g.reserveWhenBodyArrives(r, responseDemand)
	}
	return g.admission.Admit(r.Context(), r.Writer, responseDemand)
}

// reserveWhenBodyArrives installs two hooks that adjust the memory reservation of r when its body is read.
//
// A client that never sends its body must not tie up memory. So the first hook releases the reservation before the
// gateway waits for the client. Once the first bytes have arrived, the second reserves memory for body and response.
func (g *gateway) reserveWhenBodyArrives(r *request.Request, responseDemand frontend.Demand) {
	ctx := r.Context()
	w := r.Writer
	bodyBytes := bodyMemory(r)

	reserve := func(stillReceiving bool) error {
		// A large upload is streamed to the store, whose client library reserves its own buffers. The response to an
		// upload is tiny, so nothing is left for the gateway to reserve.
		if bodyBytes == reservedByStore {
			return nil
		}
		demand := responseDemand
		demand.Bytes += bodyBytes
		demand.Receiving = stillReceiving
		return g.admission.Admit(ctx, w, demand)
	}
	r.Incoming.SetMemory(w.ReleaseMemory, reserve)
}

// reservedByStore is the bodyMemory of a large upload. The gateway reserves nothing for such a body, because the
// store's client library reserves memory for each piece that it writes.
const reservedByStore = 0

// bodyMemory returns how many bytes of memory the gateway must reserve to process the body of r.
func bodyMemory(r *request.Request) int64 {
	unknownLength := r.ContentLength < 0
	switch r.Op {
	case "PutObject", "UploadPart", "PostObject":
		if unknownLength || r.ContentLength > client.SmallBody {
			return reservedByStore // a large upload is streamed, and the store's client library reserves the buffers
		}
		return r.ContentLength
	}

	// Any other body is a document, which takes a multiple of its length when it is parsed.
	if unknownLength {
		return documentMemory(request.MaxXML)
	}
	const maxLength = 1 << 30 // a client can claim any length, and a huge one would overflow in documentMemory
	return documentMemory(min(r.ContentLength, maxLength))
}

// isShortIAMRequest reports whether r is a request to IAM or STS whose body can be read without a charge.
func isShortIAMRequest(r *request.Request) bool {
	short := r.ContentLength >= 0 && r.ContentLength <= frontend.UnreservedBytes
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

// readIAMBody reads the whole body of a request to IAM or STS.
//
// The signature cannot be verified without the body, so the caller is still anonymous. While its body arrives, the
// request therefore counts towards the share of the connections that anonymous callers may occupy.
func (g *gateway) readIAMBody(w http.ResponseWriter, r *request.Request) ([]byte, error) {
	// gateway.perform has already counted a request with a long body. It leaves short requests to this function,
	// because they get a second chance if the share is used up.
	if isShortIAMRequest(r) {
		release, err := g.takeConnectionShare(r)
		if err == nil {
			defer release()
		} else {
			// The anonymous share is used up, but this may be the request that revokes a compromised key. Read the body
			// anyway, as long as the client sends it without delay.
			r.Incoming.ExpectAtOnce()
		}
	}
	return io.ReadAll(http.MaxBytesReader(w, r.Body, maxQuery))
}

// reserveIAMResponseMemory reserves the memory for the response to an IAM action, and waits until it is available.
func (g *gateway) reserveIAMResponseMemory(r *request.Request, action string) error {
	if !iam.Lists(action) { // only listings have large responses
		return nil
	}
	// A request holds one reservation at a time. If the reservation for its body is as large as an ordinary listing
	// needs, make do with it. Replacing it would leave the body in memory unaccounted for while Admit waits.
	if bodyMemory(r) >= frontend.ListingMemory {
		return nil
	}
	// IAM's listings can contain whole documents. ReportMemory is the estimate for responses of that kind.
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
		// Scale down from a full page of 1,000 keys: max-keys=100 needs a tenth of its memory.
		return page * keys / request.MaxListKeys
	}
	return page
}
