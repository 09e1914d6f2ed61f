package api

import (
	"archive/zip"
	"errors"
	"io"
	"mime"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/access"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
	"github.com/mini-ozone/mini-ozone/s3g/storage"
)

const (
	maxArchived    = 10_000 // objects in a zip archive
	maxArchiveName = 2048   // bytes; the console names an archive after a folder
	maxKeyBytes    = 1024   // as on AWS

	// entryMemory is how many bytes archive/zip keeps of each file besides its name, for the directory at the end.
	entryMemory = 320
	// writerMemory is how many bytes an archive needs for its buffers, and for the object that is being sent.
	writerMemory = 128 << 10
)

// MaxArchiveMemory is how many bytes the largest archive keeps until its end, without its form.
const MaxArchiveMemory = writerMemory + maxArchived*(maxKeyBytes+entryMemory)

// archive is a download of several objects as one zip file, for the web console.
type archive struct {
	Objects int
	Bytes   int64

	folder string // removed from the names
	keys   []string
	memory int64 // bytes for the keys and the directory
}

// DownloadArchive handles POST ?ozone-zip, and responds with a zip archive of objects. The caller must be allowed to
// read all of them. The request is a form with these fields:
//   - key, prefix: the objects to include; both can be repeated.
//   - folder: the prefix to remove from the names in the archive.
//   - name: the file name of the archive.
//   - check: asks for the size instead of the archive.
//
// If an object cannot be read after the response has begun, the connection breaks. No program takes the truncated file
// for a complete one, because a zip file has its directory at the end.
func (c *Service) DownloadArchive(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
	// An archive holds memory for as long as its client likes, so anonymous callers get none.
	if c.Access.Secure && client.Caller(r.Context()) == "" {
		return r.Deny("anonymous").With("Anonymous users cannot download archives. Please authenticate.")
	}
	doc, err := request.ReadDocument(r, request.MaxXML)
	if err != nil {
		return err
	}
	form, err := request.ParseQuery(string(doc), maxArchived+3) // with folder, name and check
	if err != nil {
		return err
	}
	if len(form.Get("name")) > maxArchiveName {
		return s3err.InvalidRequest.Withf("The name of an archive can have %d bytes.", maxArchiveName)
	}
	a, err := c.planArchive(r, on, form)
	if err != nil {
		return err
	}
	if form.Has("check") {
		return request.WriteJSON(w, a)
	}
	h := w.Header()
	h["Content-Type"] = []string{"application/zip"}
	h.Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": form.Get("name")}))
	// The form stays in memory during the download too, because a.folder is a substring of it.
	r.Writer.KeepMemory(writerMemory + a.memory + int64(len(doc)))
	w.WriteHeader(http.StatusOK)
	return c.writeArchive(w, r, on, a)
}

// planArchive finds the objects that a form names, and fails unless the caller may read all of them.
func (c *Service) planArchive(r *request.Request, on *request.Resource, form url.Values) (*archive, error) {
	prefixes := form["prefix"]
	switch named := len(prefixes) + len(form["key"]); {
	case named > maxArchived:
		return nil, errArchive
	case named == 0:
		prefixes = []string{""} // the whole bucket
	}
	a := &archive{folder: form.Get("folder")}
	for _, key := range form["key"] {
		o, err := c.lookUpForArchive(r, on, key)
		if err != nil {
			return nil, err
		}
		if err := a.add(&o); err != nil {
			return nil, err
		}
	}
	for _, prefix := range prefixes {
		if err := c.planFolder(r, on, a, prefix); err != nil {
			return nil, err
		}
	}
	return a, nil
}

// writeArchive sends the objects as a zip file. A slow client can make that take any time, so its rights are confirmed
// again at intervals.
func (c *Service) writeArchive(w io.Writer, r *request.Request, on *request.Resource, a *archive) error {
	out := zip.NewWriter(w)
	confirmed := r.Start
	for i, key := range a.keys {
		// Free our copy of the name. The zip writer keeps its own, and memory was reserved for only one.
		a.keys[i] = ""
		isSecureMode := r.Confirm != nil // Confirm authorizes the request again
		if isSecureMode && time.Since(confirmed) >= request.ConfirmAfter {
			if err := r.Confirm(r); err != nil {
				return err
			}
			confirmed = time.Now()
		}
		if err := c.writeZipEntry(r, on, out, key, a.folder); err != nil {
			return err
		}
	}
	return out.Close()
}

var errArchive = s3err.InvalidRequest.Withf(
	"These are more than %d objects, which is the limit of an archive. Download parts of them, or use an S3 client.",
	maxArchived)

func (a *archive) add(o *client.Object) error {
	if a.Objects == maxArchived {
		return errArchive
	}
	a.Objects++
	a.Bytes += o.Size
	a.keys = append(a.keys, o.Key)
	a.memory += int64(len(o.Key)) + entryMemory
	return nil
}

// planFolder adds all objects whose keys begin with prefix.
func (c *Service) planFolder(r *request.Request, on *request.Resource, a *archive, prefix string) error {
	b, err := c.Access.BucketOf(r, on)
	if err != nil {
		return err
	}
	r.Query.Set("prefix", prefix) // for the condition key s3:prefix
	if err := c.Access.Allow(r, on, "s3:ListBucket", client.KeyRef{BucketRef: r.BucketRef()}); err != nil {
		return err
	}
	options := client.ListOptions{
		Prefix: prefix, Limit: request.MaxListKeys, Metadata: true, ExpectedOwner: r.ExpectedOwner(on),
	}
	for {
		page, err := c.Store.ListObjects(r.Context(), r.BucketRef(), options)
		if err != nil {
			return err
		}
		for i := range page.Objects {
			o := client.Object{ObjectInfo: page.Objects[i]}
			if err := c.mayArchive(r, on, b, &o); err != nil {
				return err
			}
			if err := a.add(&o); err != nil {
				return err
			}
		}
		if !page.Truncated {
			return nil
		}
		options.After = page.Next
	}
}

// lookUpForArchive looks up an object for a ZIP download, and fails unless the caller may read it.
func (c *Service) lookUpForArchive(r *request.Request, on *request.Resource, key string) (client.Object, error) {
	ref := client.KeyRef{BucketRef: r.BucketRef(), Key: key}
	o, err := c.Store.GetObject(r.Context(), ref, r.ExpectedOwner(on))
	if storage.Absent(err) { // not every caller may learn that the key is missing
		b, err := c.Access.BucketOf(r, on)
		if err != nil {
			return o, err
		}
		if err := c.Access.Decide(r, on, access.Need{Action: "s3:GetObject", Bucket: b, Ref: ref}); err != nil {
			return o, unreadable(key, err)
		}
		return o, s3err.NoSuchKey.WithField("Key", key)
	}
	if err != nil {
		return o, err
	}
	return o, c.mayArchive(r, on, o.Bucket, &o)
}

// mayArchive returns an error if the caller may not read o, or if o is encrypted with a customer
// key, which the gateway does not have.
func (c *Service) mayArchive(r *request.Request, on *request.Resource, b client.Bucket, o *client.Object) error {
	ref := client.KeyRef{BucketRef: r.BucketRef(), Key: o.Key}
	switch err := c.Access.Decide(r, on, access.Need{Action: "s3:GetObject", Bucket: b, Ref: ref, Object: o}); {
	case err != nil:
		return unreadable(o.Key, err)
	case o.Encryption != nil && o.Encryption.Kind == sse.KindCustomer:
		return s3err.InvalidRequest.Withf("%s is encrypted with a key that only its owner has (SSE-C).", o.Key)
	}
	return nil
}

// unreadable adds the key to a denial. The error is the same whether the key exists or not.
func unreadable(key string, err error) error {
	if errors.Is(err, s3err.AccessDenied) {
		return s3err.AccessDenied.Withf("You may not read %s.", key)
	}
	return err
}

// writeZipEntry adds the object with the given key to the archive, under a name that is relative to folder.
func (c *Service) writeZipEntry(r *request.Request, on *request.Resource, out *zip.Writer, key, folder string) error {
	o, err := c.lookUpForArchive(r, on, key)
	if err != nil {
		return err
	}
	entry, err := out.CreateHeader(&zip.FileHeader{Name: archivedName(strings.TrimPrefix(key, folder), o.Size),
		Modified: o.Modified})
	if err != nil || o.Size == 0 {
		return err
	}
	body, err := c.Encryption.Read(r.Context(), o, nil /* no customer key */, 0, o.Size)
	if err != nil {
		return err
	}
	_, err = body.WriteTo(entry)
	return errors.Join(err, body.Close())
}

// archivedName returns the name of an object of size bytes in an archive. It replaces parts of the
// key that would lead out of the folder in which the archive is unpacked, such as the drive in C:/file on
// Windows. Only the names of empty objects can end with a slash, because programs create folders for such
// names.
func archivedName(key string, size int64) string {
	parts := strings.Split(key, "/")
	for i, p := range parts {
		isDots := p == "." || p == ".."
		endsFolder := i == len(parts)-1 && size == 0
		extraSlash := p == "" && !endsFolder
		if isDots || extraSlash {
			parts[i] = "_"
		}
	}
	name := strings.ReplaceAll(strings.Join(parts, "/"), `\`, "_")
	if len(name) > 1 && name[1] == ':' {
		name = name[:1] + "_" + name[2:]
	}
	return name
}
