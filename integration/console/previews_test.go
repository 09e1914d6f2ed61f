package console

import (
	"bytes"
	"compress/gzip"
	"context"
	"image/gif"
	"image/jpeg"
	"image/png"
	"net/http"
	"strings"
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
	"github.com/mini-ozone/mini-ozone/ozonetest"
)

func gzipped(t *testing.T, text string) string {
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, err := w.Write([]byte(text))
	check(t, err)
	check(t, w.Close())
	return packed.String()
}

// previewTexts goes through a folder with the keyboard.
func previewTexts(b *tab, s3 *s3raw.Client) {
	const compact = `{"id":12345678901234567890,"2":[1.0,{}],"id":"a\",{"}`
	const indented = `{
  "id": 12345678901234567890,
  "2": [
    1.0,
    {}
  ],
  "id": "a\",{"
}`
	log := "first line\n" + strings.Repeat(strings.Repeat("größer ", 30)+"\n", 1500) + "last line\n"
	deep := strings.Repeat("[", 3000) + strings.Repeat("]", 3000)
	objects := []struct{ name, body, encoding, beginning, end string }{
		{name: "a.json", body: compact, beginning: indented},
		{name: "b.json", body: gzipped(b.t, compact), encoding: "gzip", beginning: indented},
		{name: "c.txt", body: "not packed", encoding: "gzip", beginning: "not packed"},
		{name: "d.csv", body: "5 \x80;caf\xe9", beginning: "5 €;café"},
		{name: "d.log", body: "Grüße \xff", beginning: "Grüße"},
		{name: "e.html.gz", body: gzipped(b.t, hostileText), beginning: hostileText},
		{name: "f.bin", body: "\xff\x01\x02", beginning: "no preview"},
		{name: "g.gz", body: "\x1f\x8bdamaged", beginning: "cannot unpack"},
		{name: "h.gz", body: gzipped(b.t, strings.Repeat("a bomb! ", 9<<20)), beginning: "bomb", end: "too large"},
		{name: "i.json", body: deep, beginning: deep},
		{name: "j.gz", body: gzipped(b.t, "one") + gzipped(b.t, "two"), beginning: "The first 3 B"},
		{name: "k.log.gz", body: gzipped(b.t, log), beginning: "first line", end: "last line"},
		{name: "l.log", body: log, beginning: "first line", end: "last line"},
	}
	s3.MustPut(b.t, "/texts", nil)
	s3.MustPut(b.t, "/texts/folder/", nil)
	for _, o := range objects {
		put := s3.Do(b.t.Context(), http.MethodPut, "/texts/"+o.name, []byte(o.body), "Content-Encoding", o.encoding)
		check(b.t, put.Expect(http.StatusOK))
	}
	b.open(s3.Endpoint + "/_console/?bucket=texts")
	b.firstRow("folder")
	b.waits("!!document.querySelector(%s)", "main:has(.icon.braces):has(.icon.table):has(.icon.plug)")
	b.shot("file-icons")

	const isOpen = "document.getElementById('object-name')?.innerText === %s"
	const shows = "document.querySelector('.preview')?.textContent.includes(%s)"
	b.click("a.json")
	for _, o := range objects {
		b.waits(isOpen, o.name)
		b.waits(shows, o.beginning)
		if o.end != "" {
			b.click("End")
			b.waits(shows, o.end)
		}
		b.press(kb.ArrowRight)
	}
	s3.MustPut(b.t, "/texts/l.log", []byte(log+"a later line\n"))
	b.waits("dispatchEvent(new Event(%s))", "focus")
	b.waits(shows, "a later line")
	const text = "(pre => pre.scrollWidth === pre.clientWidth && pre.scrollTop > 0 && " +
		"getComputedStyle(pre).overflowY === %s)(document.querySelector('.preview pre'))"
	b.waits(text, "hidden")
	b.shot("log")
	b.click("Larger view")
	b.waits(text, "auto")
	b.shot("log-large")
	b.click("Previous object (←)")
	b.waits(isOpen, "k.log.gz")
	b.waits("document.querySelector(%s)?.clientWidth > 1300", ".preview pre")
	b.click("Larger view")
	b.click("Metadata")
	b.click("Cache control")
	b.press(kb.ArrowLeft) // moves only the cursor
	b.waits(isOpen, "k.log.gz")
}

// consoleUnnamedPictures previews objects that have neither an extension nor a type.
func consoleUnnamedPictures(t *testing.T, ctx context.Context) {
	s3 := s3raw.New(ozonetest.Start(t).Endpoint())
	s3.MustPut(t, "/uploads", nil)
	b := newTab(t, ctx)
	show := func(key string, content []byte) {
		s3.MustPut(t, "/uploads/"+key, content)
		b.open(s3.Endpoint + "/_console/?bucket=uploads&object=" + key)
	}

	asPNG := picture(t)
	img, err := png.Decode(bytes.NewReader(asPNG))
	check(t, err)
	var asJPEG, asGIF bytes.Buffer
	check(t, jpeg.Encode(&asJPEG, img, nil))
	check(t, gif.Encode(&asGIF, img, nil))
	for key, content := range map[string][]byte{"3f9a": asPNG, "77c0": asJPEG.Bytes(), "b21e": asGIF.Bytes()} {
		show(key, content)
		b.waits("document.querySelector(%s)?.naturalWidth > 0", ".preview img")
	}
	b.shot("picture-unnamed")

	const script = `<svg xmlns="http://www.w3.org/2000/svg" onload="throw top.ran = true"/>`
	for content, want := range map[string]string{
		script:                       script,
		"\x89PNG\r\n\x1a\n" + script: "cannot show the object",
		"GIF89a is a format":         "GIF89a is a format",
	} {
		show("other", []byte(content))
		b.sees(want)
		b.follows("!window.ran && !document.querySelector('.preview :is(iframe, svg)')")
	}
}
