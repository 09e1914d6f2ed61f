// This file says how much memory each kind of request waits for.

package s3g

import (
	"strconv"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/console/api"
	"github.com/mini-ozone/mini-ozone/s3g/frontend"
	"github.com/mini-ozone/mini-ozone/s3g/request"
)

// listingMemory is what a page of 1,000 entries takes: om's response, its decoded form, and the document.
const listingMemory = 2 << 20

// documentMemory returns what a request's document of n bytes takes: the bytes, the parsed form, and the response.
// A short document can ask for a response that is many times as long, but not for more than a listing.
func documentMemory(n int64) int64 { return min(100*n, 16*n+listingMemory) }

// admit waits for the memory of a request whose caller is known. A request with a body gives that memory back while the
// client sends the first bytes, and then waits for the memory of the whole body.
func (g *gateway) admit(r *request.Request) error {
	ctx, w := r.Context(), r.Writer
	response := frontend.Demand{Bytes: responseMemory(r), Streaming: r.Op == "DownloadArchive"}
	if r.Incoming != nil {
		n := bodyMemory(r)
		r.Incoming.SetMemory(w.ReleaseMemory, func(receiving bool) error {
			if n == 0 {
				return nil
			}
			whole := response
			whole.Bytes += n
			whole.Receiving = receiving
			return g.admission.Admit(ctx, w, whole)
		})
	}
	return g.admission.Admit(ctx, w, response)
}

// bodyMemory returns the memory for the body of r. It is 0 for a large upload, whose memory package client manages.
func bodyMemory(r *request.Request) int64 {
	isUpload := r.Op == "PutObject" || r.Op == "UploadPart" || r.Op == "PostObject"
	switch {
	case isUpload && (r.ContentLength < 0 || r.ContentLength > client.SmallBody):
		return 0
	case isUpload:
		return r.ContentLength
	case r.ContentLength < 0:
		return documentMemory(request.MaxXML)
	}
	return documentMemory(min(r.ContentLength, 1<<30))
}

// responseMemory returns the memory that an operation needs for a large response.
func responseMemory(r *request.Request) int64 {
	switch r.Op {
	case "ListObjects", "ListObjectsV2", "ListObjectVersions":
		if keys, err := strconv.ParseInt(r.Query.Get("max-keys"), 10, 32); err == nil {
			return listingMemory * min(max(keys, 0), 1000) / 1000
		}
		return listingMemory
	case "ListMultipartUploads", "ListParts":
		return listingMemory
	case "DownloadArchive": // its size is known only after the listing
		return listingMemory + api.MaxArchiveMemory
	case "ListBuckets":
		return client.SmallBody
	}
	return 0
}
