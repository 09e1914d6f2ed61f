package features

import (
	"cmp"
	"encoding/xml"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"

	"github.com/mini-ozone/mini-ozone/integration/bench/meter"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
)

const (
	maxParts = 10_000
	partSize = 5 << 20
)

// partRows compare an object of many parts with an object of one part. In MinIO, such an object would take 50 GB.
func partRows() []row {
	const onePart = "our object of one part"
	parts := flat(maxParts, "parts").atMost()
	return []row{
		newRow("range-4k", flat(400, mib), minio, filled, repeated(func(t *trial) error {
			return t.getRange(t.objectSize())
		})),
		newRow("head-many-parts", parts, onePart, manyParts, repeated(func(t *trial) error {
			return t.expectSize(t.path(0), t.parts()*partSize)
		})),
		newRow("tag-many-parts", parts, onePart, manyParts, tags),
		newRow("range-4k-many-parts", parts, onePart, manyParts, repeated(func(t *trial) error {
			return t.getRange(t.parts() * partSize)
		})),
		newRow("get-part-many-parts", parts, onePart, manyParts, repeated(func(t *trial) error {
			return t.get(fmt.Sprintf("%s?partNumber=%d", t.path(0), 1+rand.IntN(t.parts())), partSize)
		})),
		newRow("copy-part-many-parts", parts, onePart, manyParts, copiesParts),
		newRow("complete-many-parts", linear(maxParts, "parts").atMost(), noPeer, func(t *trial) error {
			return t.uploadParts(t.once)
		}),
	}
}

func (t *trial) parts() int {
	if t.isPeer {
		return 1
	}
	return t.n
}

func manyParts(t *trial) error {
	return t.share(fmt.Sprint("parts-", t.parts()), func(t *trial) error {
		return t.uploadParts(func(complete func() error) error { return complete() })
	})
}

// uploadParts builds an object from copies of one part, which take no space in our store. finish completes the upload.
func (t *trial) uploadParts(finish func(complete func() error) error) error {
	source := t.bucket + "/part"
	id, err := t.s3.CreateUpload(t.path(0))
	if err = cmp.Or(err, t.put(source, noise(partSize, 0))); err != nil {
		return err
	}
	etags := make([]string, t.parts())
	err = t.each(len(etags), func(i int) (err error) {
		etags[i], err = t.copyPart(t.path(0), id, 1+i, source, 0)
		return err
	})
	if err != nil {
		return err
	}
	err = finish(func() error {
		_, err := t.do(http.MethodPost, t.path(0)+"?uploadId="+url.QueryEscape(id), s3raw.CompleteBody(etags))
		return err
	})
	return cmp.Or(err, t.expectSize(t.path(0), len(etags)*partSize))
}

// copyPart copies partSize bytes from an offset of the source.
func (t *trial) copyPart(path, id string, number int, source string, offset int) (etag string, err error) {
	r, err := t.do(http.MethodPut, fmt.Sprintf("%s?partNumber=%d&uploadId=%s", path, number, url.QueryEscape(id)), nil,
		"X-Amz-Copy-Source", source, "X-Amz-Copy-Source-Range", byteRange(offset, partSize))
	if err != nil {
		return "", err
	}
	var part struct {
		XMLName xml.Name `xml:"CopyPartResult"`
		ETag    string
	}
	err = xml.Unmarshal(r.Body, &part)
	return part.ETag, err
}

func byteRange(offset, length int) string { return fmt.Sprintf("bytes=%d-%d", offset, offset+length-1) }

// getRange reads 4 KiB from anywhere in an object of that size.
func (t *trial) getRange(size int) error {
	return t.get(t.path(0), meter.Small, "Range", byteRange(rand.IntN(size-meter.Small), meter.Small))
}

func copiesParts(t *trial) error {
	id, err := t.s3.CreateUpload(t.path(1))
	if err != nil {
		return err
	}
	return t.repeat(func(i int) error {
		_, err := t.copyPart(t.path(1), id, 1+i%maxParts, t.path(0), rand.IntN(t.parts())*partSize)
		return err
	})
}

func tags(t *trial) error {
	var value string
	err := t.repeat(func(int) error {
		value = "<Value>" + newName() + "</Value>"
		return t.send(http.MethodPut, t.path(0)+"?tagging",
			"<Tagging><TagSet><Tag><Key>key</Key>"+value+"</Tag></TagSet></Tagging>")
	})
	return cmp.Or(err, t.expectInResponse(t.path(0)+"?tagging", value, 1))
}
