"""Pictures without a recording of their own: a title, points, a table."""

from canvas import AMBER, BLUE, EDGE, GREEN, INK, MUTED, PANEL, WIDTH

SIZE, ROOM = 25, 1130


class Title:
    """The first point large, the others below."""

    def __init__(self, points):
        self.points = points

    def begin(self, seconds, sentences):
        pass

    def key(self, t):
        return None

    def paint(self, canvas, t):
        first, *others = self.points
        canvas.text(WIDTH / 2, 286, first, 84, INK, True, anchor="middle")
        canvas.rect(WIDTH / 2 - 60, 316, 120, 5, BLUE, 2)
        for number, text in enumerate(others):
            canvas.text(WIDTH / 2, 378 + 42 * number, text, 26, MUTED, anchor="middle")


class Slide:
    """Points that come one after the other, with the sentences."""

    def __init__(self, points):
        self.points = points

    def begin(self, seconds, sentences):
        count, said = len(self.points), len(sentences)
        self.at = [sentences[number * said // count][0] for number in range(count)]
        self.at[0] = 0.0

    def key(self, t):
        return sum(at <= t for at in self.at)

    def paint(self, canvas, t):
        y = 118
        for number, point in enumerate(self.points[:self.key(t)]):
            head, parted, rest = point.partition(" | ")
            last = number == self.key(t) - 1
            canvas.rect(64, y - 15, 8, 8, BLUE if last else EDGE, 2)
            if parted:
                canvas.text(92, y, head, SIZE, AMBER if last else INK, True)
                y += 36
            for line in canvas.wrap(rest if parted else head, ROOM, SIZE):
                canvas.text(92, y, line, SIZE, INK if last else MUTED)
                y += 34
            y += 20


class Table:
    """Names and figures, one below the other, with the sentences."""

    def __init__(self, points):
        self.points = [point.split(" | ") for point in points]

    def begin(self, seconds, sentences):
        count, said = len(self.points), len(sentences)
        self.at = [sentences[number * said // count][0] for number in range(count)]
        self.at[0] = 0.0

    def key(self, t):
        return sum(at <= t for at in self.at)

    def paint(self, canvas, t):
        for number, (name, figure) in enumerate(self.points[:self.key(t)]):
            y = 96 + 66 * number
            canvas.rect(64, y - 8, WIDTH - 128, 56, PANEL, 8)
            canvas.text(88, y + 29, name, 23, INK)
            canvas.text(WIDTH - 88, y + 29, figure, 25, GREEN, True, anchor="end")
