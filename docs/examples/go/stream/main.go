// Streams the answer of a model from a step. The first run fails halfway, and Stet takes it back.
// With tenants, give the service the metadata stet.scope = "confined", to keep streams apart.
//
//   curl localhost:8080/Writer/Answer --json '"ada"'    # "Ship it today"
//   curl localhost:8080/stet.streams/answers/ada    # ["Do"," not",{"stet":"reset","drop":2},"Ship"
//   curl 'localhost:8080/stet.streams/answers/ada?view=committed'    # ["Ship"," it"," today"]
package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"sync/atomic"

	restate "github.com/restatedev/sdk-go"
	"github.com/restatedev/sdk-go/server"
)

var runs atomic.Int32

// Simulates a model whose first answer breaks off.
func askModel(onToken func(string) error) error {
	tokens, failure := []string{"Ship", " it", " today"}, error(nil)
	if runs.Add(1) == 1 {
		tokens, failure = []string{"Do", " not"}, errors.New("the model has hung up")
	}
	for _, token := range tokens {
		if err := onToken(token); err != nil {
			return err
		}
	}
	return failure
}

// Fails if Stet refuses, which also ends a run that a later one has replaced.
func post(ctx restate.RunContext, path string, messages ...string) ([]byte, error) {
	attempt := http.Header(ctx.Request().AttemptHeaders)
	stetURL := attempt.Get("stet-ingress-url")
	body, _ := json.Marshal(messages)
	request, err := http.NewRequestWithContext(ctx, "POST", stetURL+path, bytes.NewReader(body))
	if err != nil {
		return nil, errors.New("the header stet-ingress-url is not a URL")
	}
	request.Header.Set("content-type", "application/json")
	if start := attempt.Get("stet-attempt-start"); start != "" {
		request.Header.Set("stet-attempt-start", start)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, errors.Unwrap(err) // The outer error quotes the path, with its token.
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	if response.StatusCode >= 300 {
		return nil, fmt.Errorf("the stream answers %d: %s", response.StatusCode, answer)
	}
	return answer, err
}

type Written struct {
	Text, Draft string
	Messages    int
}

func writeDraft(ctx restate.RunContext, begin string) (written Written, err error) {
	var draft struct{ ID, Path string }
	answer, err := post(ctx, begin)
	if err != nil {
		return written, err
	}
	if err = json.Unmarshal(answer, &draft); err != nil {
		return written, err
	}
	err = askModel(func(token string) error {
		written.Text += token
		written.Messages++
		_, err := post(ctx, draft.Path, token)
		return err
	})
	written.Draft = draft.ID
	return written, err
}

type Writer struct{}

func (Writer) Answer(ctx restate.Context, user string) (string, error) {
	stream := func(handler string, parameter map[string]any) (struct{ Begin string }, error) {
		client := restate.Object[struct{ Begin string }](ctx, "stet.streams", "answers/"+user, handler)
		return client.Request(parameter)
	}
	opened, err := stream("open", nil)
	if err != nil {
		return "", err
	}
	written, err := restate.Run(ctx, func(step restate.RunContext) (Written, error) {
		return writeDraft(step, opened.Begin)
	}, restate.WithName("ask model"))
	if err != nil {
		return "", err // The end of the invocation discards the draft.
	}
	_, err = stream("commit", map[string]any{"draft": written.Draft, "messages": written.Messages})
	return written.Text, err
}

func main() {
	address := "127.0.0.1:" + cmp.Or(os.Getenv("PORT"), "9080")
	endpoint := server.NewRestate().Bind(restate.Reflect(Writer{}))
	log.Fatal(endpoint.Start(context.Background(), address))
}
