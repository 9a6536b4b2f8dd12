# SPDX-License-Identifier: BSD-3-Clause
"""Text from word processors, PDF files and web pages is found by the words that a reader sees."""
import pytest

from indexes import count, run
from keel import keel_only

pytestmark = keel_only


def index(c, *texts, language="english"):
    run(c, f"FT.CREATE i LANGUAGE {language} SCHEMA t TEXT", *(["HSET", number, "t", text] for number, text in enumerate(texts)))


def found(c, query, value=""):
    reply, = run(c, ["FT.SEARCH", "i", query, "NOCONTENT", "PARAMS", 2, "q", value, "DIALECT", 2])
    return sorted(int(key) for key in reply[1:])


@pytest.mark.parametrize("text, queries", [
    ("The “refund policy” is the customer’s—or vendor’s—problem…", ["refund", "policy", "customer", "vendor", "problem", "“refund policy”",
                                                                    '"refund policy"', "customer’s", "customer's", "refund — problem"]),
    ("l’avion ¿Dónde? 5\u00a0km zero\u200bwidth", ["avion", "l’av*", "*vion", "%l’avian%", "dónde", "km", "width"]),
    ("किताब। مرحبا، 你好，世界。", ["किताब", "مرحبا", "你好", "世界"]),
    ("\ufb01ne cafe\u0301 ＴＯＫＹＯ hy\u00adphen \ufeffstart", ["fine", "caf\u00e9", "tokyo", "hyphen", "start", "\ufb01n*"]),
    ("Acme™ costs 5€ great🙂", ["acme", "5", "€", "great", "🙂", "5€"]),
    ("escaped\\—dash", ["escaped\\—dash"]),
], ids=["quotes", "separators", "scripts", "forms", "symbols", "escape"])
def test_a_document_is_found_by_its_words(c, text, queries):
    index(c, text, "something else")
    assert {query: found(c, query) for query in queries} == dict.fromkeys(queries, [0])


def test_turkish_has_a_dotless_i(c):
    index(c, "Işık KIRMIZI İstanbul", "işik kirmizi", language="turkish")
    assert [found(c, word) for word in ("ışık", "kırmızı", "KIRMIZI", "istanbul", "İŞİK")] == [[0], [0], [0], [0], [1]]


def test_a_final_sigma_matches_its_capital(c):
    index(c, "οδος", "ΟΔΟΣ", "οδοστρωμα")
    assert [found(c, word) for word in ("οδος", "ΟΔΟΣ", "ΟΔΟΣ*")] == [[0, 1], [0, 1], [0, 1, 2]]


def test_a_parameter_is_split_like_a_document(c):
    index(c, "shoes in red", "COVID-19 tests", "mail ann@example.com", "COVID\\-19", "red hat")
    expected = {"red shoes": [0], "the red": [0, 4], "COVID-19": [1, 3], "ann@example.com": [2], "hat | shoes": [], "-red": [0, 4],
                "the and": [], "*": [], "…": [], "\u00ad": []}
    assert {value: found(c, "@t:$q", value) for value in expected} == expected
    assert found(c, "$q*", "red sh") == [0] and found(c, "-$q", "red shoes") == [1, 2, 3, 4]
    assert "operands" in c("FT.SEARCH", "i", "$q", "PARAMS", 2, "q", "x " * 70_000, "DIALECT", 2)


def test_highlighting_stop_words_and_synonyms_use_the_same_words(c):
    run(c, ["FT.CREATE", "i", "STOPWORDS", 1, "e\u0301", "SCHEMA", "t", "TEXT"], ["FT.SYNUPDATE", "i", "group", "cafe\u0301", "bar"],
        ["HSET", 0, "t", "“Caf\u00e9” \u00e9"])
    assert count(c, "\u00e9") == 0
    assert c("FT.SEARCH", "i", "bar", "HIGHLIGHT")[2][1].decode() == "“<b>Caf\u00e9</b>” \u00e9"


def test_any_part_of_chinese_japanese_or_korean_text_is_found(c):
    index(c, "北京大学的学生喜欢Redis数据库。", "東京タワーに行きました", "대한민국의 수도는 서울입니다", "大学，北京", language="chinese")
    expected = {"北京": [0, 3], "北京大学": [0], "京大": [0], "学": [0, 3], "库": [0], "redis": [0], "Redis数据": [0], "大学北京": [],
                "タワー": [1], "ﾀﾜｰ": [1], "京": [0, 1, 3], "서울": [2], "대한민국": [2], "北大": []}
    assert {text: found(c, text) for text in expected} == expected
    assert {text: found(c, "$q", text) for text in expected} == expected
    assert found(c, "北京 -学生") == [3] and found(c, '"大学的学生"') == [0] and found(c, "北京大*") == [0]
    assert [c("FT.SEARCH", "i", query, "SLOP", 0, "INORDER", "NOCONTENT") for query in ("大学 北京", "北京 学生")] == [[1, b"3"], [0]]
    assert c("FT.SEARCH", "i", "京大学", "HIGHLIGHT")[2][1].decode() == "北<b>京大学</b>的学生喜欢Redis数据库。"


def test_phonetic_fields_match_by_sound(c):
    run(c, "FT.CREATE i SCHEMA name TEXT PHONETIC dm:en t TEXT", "HSET 0 name Jon", "HSET 1 name John", "HSET 2 t John", "HSET 3 name Ann")
    assert [found(c, query) for query in ("jon", "@name:jon", "@t:jon", "@name:(jon=>{$phonetic:false})")] == [[0, 1], [0, 1], [], [0]]
    assert "phonetic" in c("FT.SEARCH", "i", "@t:(jon=>{$phonetic:true})", "DIALECT", 2).lower()


def test_accents_are_folded_only_on_request(server, c):
    texts = ["Crème brûlée à Øresund", "creme brulee", "йод"]
    index(c, *texts, language="french")
    assert found(c, "brulee") == [1]
    run(c, "FT.DROPINDEX i", "FT.CREATE i LANGUAGE french STOPWORDS 1 à FOLDACCENTS SCHEMA t TEXT", "DEBUG RELOAD")
    assert found(c, "à") == []
    assert [found(c, word) for word in ("brulee", "BRÛLÉE", "crè*", "oresund", "иод")] == [[0, 1], [0, 1], [0, 1], [0], []]


def test_folded_accents_keep_stems_and_hide_no_word(c):
    run(c, "FT.CREATE i LANGUAGE french FOLDACCENTS SCHEMA t TEXT", ["HSET", 0, "t", "lettres signées"], ["HSET", 1, "t", "signer le thé"])
    assert [found(c, "$q", word) for word in ("signé", "signées", "signer", "thé", "the")] == [[0, 1]] * 3 + [[1]] * 2
    assert 0 in found(c, "signees")
    assert c("FT.SEARCH", "i", "lettre signer", "HIGHLIGHT")[2][1].decode() == "<b>lettres</b> <b>signées</b>"
