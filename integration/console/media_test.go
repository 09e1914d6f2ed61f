package console

import (
	"context"
	"fmt"
	"net/http"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
	"github.com/mini-ozone/mini-ozone/ozonetest"
)

// recordVideo makes the browser film a canvas, and put the bytes of the film into the variable film.
const recordVideo = `{
	const canvas = document.createElement('canvas');
	setInterval(() => canvas.getContext('2d').fillRect(Math.random() * 200, 0, 9, 9), 20);
	const recorder = new MediaRecorder(canvas.captureStream(), { mimeType: 'video/webm' });
	const chunks = [];
	recorder.ondataavailable = e => { if (chunks.push(e.data) === 5) recorder.stop(); };
	recorder.onstop = async () => { window.film = [...new Uint8Array(await new Blob(chunks).arrayBuffer())]; };
	recorder.start(100);
	true;
}`

// sharedMedia opens objects with media types in secure mode. A video plays, but a disguised page cannot reach the
// storage of the console.
func sharedMedia(t *testing.T, ctx context.Context) {
	store := ozonetest.Start(t, ozonetest.Secure(), ozonetest.Set("mini.om.bucket.public.acls", "true"))
	s3 := s3raw.New(store.Endpoint())
	s3.Sign = s3raw.SignAs("alice", store.Secret(t, "alice"))
	s3.MustPut(t, "/media", nil)
	shared := 0
	share := func(mediaType string, body []byte) string {
		shared++
		path := fmt.Sprint("/media/", shared)
		check(t, s3.Do(ctx, "PUT", path, body, "Content-Type", mediaType, "X-Amz-Acl", "public-read").Expect(http.StatusOK))
		return store.Endpoint() + path
	}

	b := newTab(t, ctx)
	see(t, b.ctx, chromedp.Evaluate[bool](recordVideo))
	b.follows("window.film")
	var film []byte
	for _, value := range see(t, b.ctx, chromedp.Evaluate[[]int]("film")) {
		film = append(film, byte(value))
	}
	b.open(share("video/webm;codecs=vp8", film))
	b.follows("document.querySelector('video').videoWidth > 0")

	const script = "<script>try { sessionStorage.reached = location.href } catch {}</script>"
	for _, mediaType := range []string{
		"video/webm", "audio/mpeg", "application/ogg", "video/webm;codecs=vp8,opus", "video/webm,text/html",
		"application/x-mpegURL", "application/vnd.apple.mpegurl", "Video/WebM ; codecs=vp8",
	} {
		b.open(share(mediaType, []byte("<!doctype html>"+script)))
		b.open(share(mediaType, []byte(`<svg xmlns="http://www.w3.org/2000/svg">`+script+"</svg>")))
	}
	b.open(store.Endpoint())
	if reached := see(t, b.ctx, chromedp.Evaluate[string]("sessionStorage.reached ?? ''")); reached != "" {
		t.Errorf("the script of %s has reached the storage of the console", reached)
	}
}
