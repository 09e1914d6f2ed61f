package console

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/input"
	cdplog "github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// startBrowser starts a headless Chromium that runs until the end of the test. The host name
// console.test resolves to this machine. Unlike localhost, it is not a secure context, so pages have no
// crypto.subtle. Chromium aborts its requests when a network interface is added, as for a container.
func startBrowser(t *testing.T) context.Context {
	t.Helper()
	testenv.Need(t, "chromium")
	harness.NeedsStableInterfaces(t)
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.NoSandbox, chromedp.DisableGPU,
		chromedp.Flag("host-resolver-rules", "MAP console.test 127.0.0.1"))
	ctx, cancel := chromedp.NewExecAllocator(t.Context(), options...)
	t.Cleanup(cancel)
	ctx, cancel = chromedp.NewContext(ctx)
	t.Cleanup(cancel)
	check(t, chromedp.Do(ctx))
	return ctx
}

// tab operates a browser tab like a person: it finds controls by their labels and clicks where they are
// visible.
type tab struct {
	t    *testing.T
	ctx  context.Context
	part string // CSS selector of the part of the page that is searched for controls
}

// within returns the tab, limited to controls in a part of the page.
func (b *tab) within(selector string) *tab { return &tab{b.t, b.ctx, selector} }

// patience is how long a page may take to show something, on a busy machine.
const patience = 30 * time.Second

// newTab opens a tab. The test fails if a page reports an exception or breaks its own
// Content-Security-Policy.
func newTab(t *testing.T, browser context.Context) *tab {
	t.Helper()
	// The limit against a hang is the tab's, because one browser serves any number of scenarios.
	ctx, cancel := context.WithTimeout(browser, 5*time.Minute)
	t.Cleanup(cancel)
	ctx, cancel = chromedp.NewContext(ctx)
	t.Cleanup(cancel)
	check(t, chromedp.Do(ctx, chromedp.EmulateViewport(1400, 900)))
	check(t, chromedp.Listen(ctx, func(event any) {
		switch e := event.(type) {
		case *runtime.EventExceptionThrown:
			t.Errorf("exception: %v", e.ExceptionDetails)
		case *cdplog.EventEntryAdded:
			withoutTLS := strings.Contains(e.Entry.Text, "Cross-Origin-Opener-Policy header has been ignored")
			if e.Entry.Level == cdplog.EntryLevelError && e.Entry.Source != cdplog.EntrySourceNetwork && !withoutTLS {
				t.Errorf("%s: %s", e.Entry.Source, e.Entry.Text)
			}
		}
	}))
	return &tab{t, ctx, "body"}
}

func (b *tab) open(url string) {
	b.t.Helper()
	check(b.t, chromedp.Do(b.ctx, chromedp.Navigate(url)))
}

// find is a JavaScript function that returns the centre of the control with a label, or of its first line, once it is
// visible and nothing covers it.
const find = `(label, part) => {
	const name = e => (e.getAttribute('aria-label') ?? e.labels?.[0]?.innerText.split('\n')[0] ?? e.innerText ?? '').trim();
	for (const e of document.querySelector(part)?.querySelectorAll('a, button, summary, input, select, textarea') ?? []) {
		if (name(e) !== label || e.disabled || !e.checkVisibility()) continue;
		if (e.closest('main[aria-busy=true]')) continue; // the next page could replace the control during the click
		e.scrollIntoView({ block: 'center', behavior: 'instant' });
		const box = e.getClientRects()[0], x = box.x + box.width / 2, y = box.y + box.height / 2;
		const top = document.elementFromPoint(x, y);
		if (e.contains(top) || top?.contains(e) && top.closest('label')) return [x, y];
	}
}`

// click clicks the control with a label.
func (b *tab) click(label string) {
	b.t.Helper()
	at, err := chromedp.Run(b.ctx, chromedp.PollFunction[[]float64](find, chromedp.WithPollingArgs(label, b.part), chromedp.WithPollingTimeout(patience)))
	if err != nil {
		b.fatalf("%s has no %q to click: %v", b.part, label, err)
	}
	check(b.t, chromedp.Do(b.ctx, chromedp.MouseClickXY(at[0], at[1])))
}

// fill replaces the text of the input with a label.
func (b *tab) fill(label, text string) {
	b.t.Helper()
	b.click(label)
	check(b.t, chromedp.Do(b.ctx, chromedp.Evaluate[chromedp.Void](`document.activeElement.select()`)))
	_, err := chromedp.Call(b.ctx, input.InsertText, input.InsertTextParams{Text: text})
	check(b.t, err)
}

// option is a JavaScript function that selects an option of the list with a label, once both exist.
const option = `(label, part, text) => {
	for (const list of document.querySelector(part)?.querySelectorAll('select') ?? []) {
		const found = Array.from(list.options).find(o => o.text === text);
		if ((list.getAttribute('aria-label') ?? list.labels[0]?.innerText) !== label || !found) continue;
		list.value = found.value;
		return ['input', 'change'].every(name => list.dispatchEvent(new Event(name, { bubbles: true })));
	}
}`

// choose selects an option of the list with a label.
func (b *tab) choose(label, text string) {
	b.t.Helper()
	poll := chromedp.PollFunction[bool](option, chromedp.WithPollingArgs(label, b.part, text), chromedp.WithPollingTimeout(patience))
	if _, err := chromedp.Run(b.ctx, poll); err != nil {
		b.fatalf("%s has no list %q with %q: %v", b.part, label, text, err)
	}
}

// value returns the text of the input with a label.
func (b *tab) value(label string) string {
	b.t.Helper()
	b.click(label)
	return see(b.t, b.ctx, chromedp.Evaluate[string]("document.activeElement.value"))
}

// press types on the keyboard.
func (b *tab) press(keys string) {
	b.t.Helper()
	check(b.t, chromedp.Do(b.ctx, chromedp.KeyEvent(keys)))
}

// save clicks "Save" in a part of the page and waits for the confirmation.
func (b *tab) save() {
	b.t.Helper()
	b.click("Save")
	b.waits("document.querySelector("+quote(b.part)+").innerText.includes(%s)", "Saved.")
}

// sees waits until the page shows a text.
func (b *tab) sees(text string) { b.t.Helper(); b.waits("document.body.innerText.includes(%s)", text) }

// misses waits until the page does not show a text.
func (b *tab) misses(text string) {
	b.t.Helper()
	b.waits("!document.body.innerText.includes(%s)", text)
}

// waits waits until a JavaScript condition on text is true.
func (b *tab) waits(condition, text string) {
	b.t.Helper()
	poll := chromedp.Poll[bool](fmt.Sprintf(condition, quote(text)), chromedp.WithPollingTimeout(patience))
	if _, err := chromedp.Run(b.ctx, poll); err != nil {
		b.fatalf("%s: %v", fmt.Sprintf(condition, quote(text)), err)
	}
}

// follows waits until a JavaScript condition is true, while the browser goes from page to page.
func (b *tab) follows(condition string) {
	b.t.Helper()
	testenv.Eventually(b.t, condition, func() bool {
		ok, err := chromedp.Run(b.ctx, chromedp.Evaluate[bool](`document.readyState === 'complete' && !!(`+condition+`)`))
		return err == nil && ok // evaluation fails while the browser leaves a page
	})
}

func quote(s string) string {
	b, _ := json.Marshal(s) // strings cannot fail
	return string(b)
}

func (b *tab) fatalf(format string, args ...any) {
	b.t.Helper()
	text, _ := chromedp.Run(b.ctx, chromedp.Evaluate[string](`location + '\n' + document.body.innerText`))
	b.t.Fatalf(format+"\nThe page:\n%s", append(args, text)...)
}

// shot checks that the page fits on a phone and on a wide screen. If MINI_OZONE_SHOTS names a
// directory, it saves pictures there, also in dark mode.
func (b *tab) shot(name string) {
	b.t.Helper()
	dir := os.Getenv("MINI_OZONE_SHOTS")
	for _, width := range []int64{390, 1400} {
		check(b.t, chromedp.Do(b.ctx, chromedp.EmulateViewport(width, 900)))
		if n := see(b.t, b.ctx, chromedp.Evaluate[int](`document.documentElement.scrollWidth - innerWidth`)); n > 0 {
			b.t.Errorf("%s at %d px overflows by %d px", name, width, n)
		}
		if dir != "" {
			for _, scheme := range []string{"dark", "light"} {
				b.colors(scheme)
				picture := see(b.t, b.ctx, chromedp.FullScreenshot(100))
				check(b.t, os.WriteFile(filepath.Join(dir, fmt.Sprintf("%s-%d-%s.png", name, width, scheme)), picture, 0o644))
			}
		}
	}
	foreign := see(b.t, b.ctx, chromedp.Evaluate[string](
		`performance.getEntriesByType("resource").map(e => e.name).filter(n => !n.startsWith(location.origin)).join()`))
	if foreign = strings.TrimSpace(foreign); foreign != "" {
		b.t.Errorf("%s loads %s", name, foreign)
	}
}

// colors sets the preferred color scheme of the browser.
func (b *tab) colors(scheme string) {
	b.t.Helper()
	features := []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}}
	_, err := chromedp.Call(b.ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: features})
	check(b.t, err)
}

// see returns the result of an action.
func see[T any](t *testing.T, ctx context.Context, a chromedp.Action[T]) T {
	t.Helper()
	v, err := chromedp.Run(ctx, a)
	check(t, err)
	return v
}
