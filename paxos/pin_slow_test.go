package paxos

import (
	"maps"
	"testing"
)

func TestSlowReceiversOfLargeSnapshots(t *testing.T) {
	stories := map[string]func(*testing.T) string{
		"a dead receiver": deadReceiver, "a stuck receiver": stuckReceiver,
		"a crawling receiver": crawlingReceiver, "a restarting receiver": restartingReceiver,
		"a spent budget": spentBudget,
	}
	maps.Copy(stories, disturbedStories)
	for name := range catchUpCases {
		stories[name] = catchUpStory(name)
	}
	for name, story := range stories {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if wrong := story(t); wrong != "" {
				t.Error(wrong)
			}
		})
	}
}
