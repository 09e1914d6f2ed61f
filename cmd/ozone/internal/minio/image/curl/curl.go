// Package curl implements the part of curl that health checks and start scripts in containers use.
package curl

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/pflag"

	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

// Exit codes of curl.
const (
	exitUsage       = 2
	exitUnresolved  = 6
	exitUnreachable = 7
	exitStatus      = 22
	exitWrite       = 23
	exitTimeout     = 28
	exitReceive     = 56
)

// failure is an error with curl's exit code for it.
type failure struct {
	code int
	err  error
}

func (f failure) Error() string { return fmt.Sprintf("curl: (%d) %v", f.code, f.err) }

type options struct {
	fail, silent, showError, location, head, include, insecure, verbose bool
	retryRefused, retryAll                                              bool
	output, writeOut, method, user, data                                string
	headers                                                             []string
	maxTime, connectTimeout, retryDelay                                 float64 // seconds
	retries                                                             int
}

func (o *options) flags() *pflag.FlagSet {
	f := pflag.NewFlagSet("curl", pflag.ContinueOnError)
	f.SortFlags = false
	f.BoolVarP(&o.fail, "fail", "f", false, "exit with 22 if the status is 400 or higher")
	f.BoolVarP(&o.silent, "silent", "s", false, "print no errors")
	f.BoolVarP(&o.showError, "show-error", "S", false, "print errors in spite of --silent")
	f.BoolVarP(&o.location, "location", "L", false, "follow redirects")
	f.BoolVarP(&o.head, "head", "I", false, "send HEAD, and print the headers")
	f.BoolVarP(&o.include, "include", "i", false, "print the headers too")
	f.BoolVarP(&o.insecure, "insecure", "k", false, "accept any certificate")
	f.BoolVarP(&o.verbose, "verbose", "v", false, "no effect")
	f.StringVarP(&o.output, "output", "o", "", "write the body to a `file`")
	f.StringVarP(&o.writeOut, "write-out", "w", "", "print this `text` at the end; %{http_code} is the status")
	f.StringVarP(&o.method, "request", "X", "", "`method` of the request")
	f.StringArrayVarP(&o.headers, "header", "H", nil, "add a `header`")
	f.StringVarP(&o.data, "data", "d", "", "send this `body` with POST")
	f.StringVarP(&o.user, "user", "u", "", "`user:password`")
	f.Float64VarP(&o.maxTime, "max-time", "m", 0, "`seconds` for the whole request")
	f.Float64Var(&o.connectTimeout, "connect-timeout", 0, "`seconds` to connect")
	f.IntVar(&o.retries, "retry", 0,
		"repeat the request up to this `number` of times, on a timeout or a status such as 503")
	f.Float64Var(&o.retryDelay, "retry-delay", 1, "`seconds` between two requests")
	f.BoolVar(&o.retryRefused, "retry-connrefused", false, "repeat it also if the connection is refused")
	f.BoolVar(&o.retryAll, "retry-all-errors", false, "repeat it after every error")
	return f
}

// Main runs curl and returns its exit code.
func Main(ctx context.Context, args []string, out, errs io.Writer) int {
	var o options
	f := o.flags()
	f.SetOutput(out)
	err := f.Parse(args)
	if errors.Is(err, pflag.ErrHelp) {
		return 0
	}
	if err == nil && f.NArg() == 0 {
		err = errors.New("no URL specified")
	}
	if err != nil {
		fmt.Fprintln(errs, failure{exitUsage, err})
		return exitUsage
	}
	code := 0
	printsErrors := !o.silent || o.showError
	for _, url := range f.Args() {
		err := o.get(ctx, url, out)
		failed, ok := errors.AsType[failure](err)
		code = failed.code // 0 after a success; the last URL decides
		if ok && printsErrors {
			fmt.Fprintln(errs, failed)
		}
	}
	return code
}

// get sends the request, with the retries that the options allow.
func (o *options) get(ctx context.Context, url string, out io.Writer) error {
	for attempt := 0; ; attempt++ {
		retry, err := o.getOnce(ctx, url, out)
		if err == nil || attempt >= o.retries {
			return err
		}
		mayRetry := retry || o.retryAll
		if !mayRetry || !ticks.Sleep(ctx, seconds(o.retryDelay)) {
			return err
		}
	}
}

func seconds(n float64) time.Duration { return time.Duration(n * float64(time.Second)) }

// getOnce sends the request once. retry reports whether the failure may be temporary.
func (o *options) getOnce(ctx context.Context, url string, out io.Writer) (retry bool, err error) {
	req, err := o.request(ctx, url)
	if err != nil {
		return false, failure{exitUsage, err}
	}
	resp, err := o.client().Do(req)
	if err != nil {
		code := codeOf(err)
		if o.writeOut != "" {
			o.writeStatus(out, 0) // --write-out is printed even without a response, with the status 0
		}
		retriesRefusal := code == exitUnreachable && o.retryRefused
		return code == exitTimeout || retriesRefusal, failure{code, err}
	}
	defer func() { _ = resp.Body.Close() }()
	// Only with --fail is an HTTP error a failure. Otherwise its body is printed like any other.
	if o.fail && resp.StatusCode >= http.StatusBadRequest {
		o.writeStatus(out, resp.StatusCode)
		asksForRetry := resp.StatusCode == http.StatusTooManyRequests || resp.StatusCode == http.StatusRequestTimeout
		temporary := asksForRetry || resp.StatusCode >= http.StatusInternalServerError
		//lint:ignore ST1005 scripts look for curl's words
		return temporary, failure{exitStatus, fmt.Errorf("The requested URL returned error: %d", resp.StatusCode)}
	}
	if err := o.write(resp, out); err != nil {
		return false, err
	}
	o.writeStatus(out, resp.StatusCode)
	return false, nil
}

func (o *options) request(ctx context.Context, url string) (*http.Request, error) {
	if !strings.Contains(url, "://") {
		url = "http://" + url
	}
	method := o.method
	switch {
	case method != "": // --request takes precedence
	case o.head:
		method = http.MethodHead
	case o.data != "":
		method = http.MethodPost
	}
	// An empty method means GET.
	req, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(o.data))
	if err != nil {
		return nil, err
	}
	req.Header.Set("User-Agent", "curl")
	if o.data != "" {
		req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	for _, h := range o.headers {
		name, value, _ := strings.Cut(h, ":")
		value = strings.TrimSpace(value)
		if strings.EqualFold(name, "Host") {
			req.Host = value // net/http ignores a Host among the headers
		} else {
			req.Header.Set(name, value)
		}
	}
	if user, password, ok := strings.Cut(o.user, ":"); ok {
		req.SetBasicAuth(user, password)
	}
	return req, nil
}

func (o *options) client() *http.Client {
	c := &http.Client{Timeout: seconds(o.maxTime), Transport: &http.Transport{
		Proxy:             http.ProxyFromEnvironment,
		DialContext:       (&net.Dialer{Timeout: seconds(o.connectTimeout)}).DialContext,
		TLSClientConfig:   &tls.Config{InsecureSkipVerify: o.insecure}, //nolint:gosec // the user asks for it
		DisableKeepAlives: true,
	}}
	if !o.location { // only --location follows redirects
		c.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	}
	return c
}

// codeOf returns curl's exit code for a request without a response.
func codeOf(err error) int {
	var unresolved *net.DNSError
	var network net.Error
	switch {
	case errors.As(err, &unresolved):
		return exitUnresolved
	case errors.As(err, &network) && network.Timeout():
		return exitTimeout
	case errors.Is(err, syscall.ECONNREFUSED), errors.Is(err, syscall.EHOSTUNREACH):
		return exitUnreachable
	}
	return exitReceive
}

// write writes the headers and the body to the output that the options select.
func (o *options) write(resp *http.Response, out io.Writer) error {
	if o.output != "" {
		file, err := os.Create(o.output)
		if err != nil {
			return failure{exitWrite, err}
		}
		defer func() { _ = file.Close() }()
		out = file
	}
	output := &checkedWriter{to: out}
	if o.head || o.include {
		fmt.Fprintf(output, "%s %s\r\n", resp.Proto, resp.Status)
		_ = resp.Header.Write(output) // output.err is checked below
		fmt.Fprint(output, "\r\n")
	}

	_, err := io.Copy(output, resp.Body)
	if output.err != nil {
		return failure{exitWrite, output.err}
	}
	if err != nil {
		return failure{exitReceive, err}
	}
	return nil
}

// checkedWriter remembers a failed write, because io.Copy does not say which side has failed.
type checkedWriter struct {
	to  io.Writer
	err error
}

func (w *checkedWriter) Write(p []byte) (int, error) {
	n, err := w.to.Write(p)
	if err != nil {
		w.err = err
	}
	return n, err
}

func (o *options) writeStatus(out io.Writer, status int) {
	code := fmt.Sprintf("%03d", status)
	fmt.Fprint(out, strings.NewReplacer("%{http_code}", code, "%{response_code}", code, `\n`, "\n").Replace(o.writeOut))
}
