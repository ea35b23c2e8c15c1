package redis

import (
	"context"
	"fmt"

	"github.com/anodekv/anode/redis/internal/fleet"
)

// questions has the functions that answer what servers ask each other, by the question's first
// word. They get its other words.
var questions = map[string]func(s *server, args []string) []byte{
	"clients": (*server).answerClients,
	"kill":    (*server).answerKill,
	"unblock": (*server).answerUnblock,

	"flush-scripts": func(s *server, _ []string) []byte { s.scripts.Flush(); return nil },
}

func (s *server) newFleet() *fleet.Fleet {
	return fleet.New(s.ctx, fleet.Config{DB: s.db, Log: s.Log, Go: s.tasks.Go, Answer: s.answer, Apply: s.applySettings})
}

func (s *server) answer(question []string) (text []byte, err error) {
	answer := questions[question[0]]
	if answer == nil {
		return nil, fmt.Errorf("it does not know the request %q: upgrade it", question[0])
	}
	err = s.guard(func() error {
		text = answer(s, question[1:])
		return nil
	})
	return text, err
}

// askOthers returns the answers of the other servers to one of the questions.
func (s *server) askOthers(topic string, args ...string) ([][]byte, error) {
	ctx, cancel := context.WithTimeout(s.ctx, s.Timeout)
	defer cancel()
	return s.fleet.Ask(ctx, append([]string{topic}, args...)...)
}
