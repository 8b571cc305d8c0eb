// Judges recorded histories with Porcupine. Standard input has a JSON array of histories, as the
// clients recorded them. Standard output gets an array with "Ok", "Illegal" or "Unknown" for each.
//
// This is a second opinion, so it must share no model and no filter with the checker in TypeScript.
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"math"
	"os"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
)

type request struct {
	Kind            string
	Value, From, To int64
}

type outcome struct {
	Kind string
	// Value is a pointer, so that a missing answer cannot pass for 0.
	Value *int64
}

type operation struct {
	Request        request
	StartMs, EndMs float64
	Outcome        outcome
}

// execute returns what a cell holds after a request, and what it replies.
func execute(held int64, r request) (next, reply int64) {
	switch r.Kind {
	case "write":
		return r.Value, r.Value
	case "add":
		return held + 1, held + 1
	case "swap":
		if held == r.From {
			return r.To, 1
		}
		return held, 0
	default:
		return held, held
	}
}

// Registers, counters and calls are all cells that hold one number.
var cell = porcupine.Model{
	Init: func() any { return int64(0) },
	Step: func(state, input, output any) (bool, any) {
		next, reply := execute(state.(int64), input.(request))
		seen := output.(outcome)
		return seen.Kind == "unknown" || *seen.Value == reply, next
	},
}

// timestamp rounds nothing: floats from 0 on have the same order as their bits.
func timestamp(ms float64) int64 {
	return int64(math.Float64bits(ms))
}

func (o operation) isValid() bool {
	isAnswered := o.Outcome.Kind == "ok" && o.Outcome.Value != nil
	return slices.Contains([]string{"read", "write", "swap", "add"}, o.Request.Kind) &&
		(isAnswered || o.Outcome.Kind == "unknown" || o.Outcome.Kind == "failed") &&
		0 <= o.StartMs && o.StartMs <= o.EndMs && o.EndMs > 0
}

func judge(recorded []operation, timeout time.Duration) (porcupine.CheckResult, error) {
	var history []porcupine.Operation
	for index, each := range recorded {
		end := timestamp(each.EndMs)
		switch {
		case !each.isValid():
			return "", fmt.Errorf("operation %d is invalid: %+v", index, each)
		case each.Outcome.Kind == "failed":
			// The request reached no server.
			continue
		case each.Outcome.Kind == "unknown" && each.Request.Kind == "read":
			// A read without an answer fits anywhere, and each one would double the search.
			continue
		case each.Outcome.Kind == "unknown":
			// The request may take effect after its client gave up, so it stays open forever.
			// If it never took effect, Porcupine can order it last, where no answer shows it.
			end = math.MaxInt64
		}
		history = append(history, porcupine.Operation{
			Input:  each.Request,
			Call:   timestamp(each.StartMs),
			Output: each.Outcome,
			Return: end,
		})
	}
	return porcupine.CheckOperationsTimeout(cell, history, timeout), nil
}

func main() {
	timeout := flag.Duration("timeout", time.Minute, `when a history's result becomes "Unknown"`)
	flag.Parse()
	var histories []struct {
		Key        string
		Operations []operation
	}
	if err := json.NewDecoder(os.Stdin).Decode(&histories); err != nil {
		log.Fatal(err)
	}
	results := []porcupine.CheckResult{}
	for _, history := range histories {
		result, err := judge(history.Operations, *timeout)
		if err != nil {
			log.Fatalf("%s: %v", history.Key, err)
		}
		results = append(results, result)
	}
	if err := json.NewEncoder(os.Stdout).Encode(results); err != nil {
		log.Fatal(err)
	}
}
